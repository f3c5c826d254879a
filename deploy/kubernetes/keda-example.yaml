# Scales your Deployment `orders-worker` by the messages that wait in the topic `orders`. Needs KEDA.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: orders-worker
spec:
  scaleTargetRef:
    name: orders-worker
  # Leased messages are not ready: with 0 the last worker could be stopped in the middle of a long job.
  minReplicaCount: 1
  maxReplicaCount: 20
  triggers:
    - type: metrics-api
      metadata:
        # KEDA asks from its own namespace: `default` is that of RRMQ.
        url: http://rrmq.default.svc:7001/v1/topics/orders
        valueLocation: stats.ready
        # Ready messages for each worker.
        targetValue: '100'
