# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: rrmq
  labels: { app.kubernetes.io/name: rrmq }
spec:
  selector: { app.kubernetes.io/name: rrmq }
  ports:
    - { name: http, port: 7001, targetPort: http }
---
# Gives each pod a name that outlives its address.
apiVersion: v1
kind: Service
metadata:
  name: rrmq-peers
  labels: { app.kubernetes.io/name: rrmq }
spec:
  clusterIP: None
  # Nodes become ready by finding each other.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: rrmq }
  ports:
    - { name: http, port: 7001, targetPort: http }
    - { name: peers, port: 7101, targetPort: peers }
