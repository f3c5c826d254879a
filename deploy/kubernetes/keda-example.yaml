# Scales the `orders-worker` Deployment by the work available in the `orders` topic. Requires KEDA.
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: rrmq
spec:
  secretTargetRef:
    # A token with the scope `read:orders`. See docs/operate/kubernetes.md.
    - { parameter: token, name: rrmq-keda, key: token }
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: orders-worker
spec:
  scaleTargetRef:
    name: orders-worker
  # Set this to 0 to stop all workers while there is no work, at the cost of a slower first message.
  minReplicaCount: 1
  maxReplicaCount: 20
  triggers:
    - type: metrics-api
      authenticationRef: { name: rrmq }
      metadata:
        authMode: bearer
        # KEDA runs in another namespace, so the URL must include RRMQ's namespace (`default` here).
        url: http://rrmq.default.svc:7001/v1/topics/orders
        # Leased messages plus those that a worker could lease now. Excludes messages held back by a limit or a pause.
        valueLocation: stats.demand
        # Messages per worker. Use the worker's concurrency, or a larger number to tolerate a backlog of short jobs.
        targetValue: '10'
