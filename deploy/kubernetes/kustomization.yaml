apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - services.yaml
  - stateful-set.yaml
  - disruption-budget.yaml
images:
  # Name the image that you built from deploy/Dockerfile and pushed.
  - name: rrmq
    newName: rrmq
    newTag: local
