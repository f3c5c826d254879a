apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rrmq
  labels: { app.kubernetes.io/name: rrmq }
spec:
  replicas: 3
  serviceName: rrmq-peers
  # No node is ready without a majority. OrderedReady needs the readiness probe /readyz?for=ordered.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: rrmq }
  template:
    metadata:
      labels: { app.kubernetes.io/name: rrmq }
    spec:
      automountServiceAccountToken: false
      # The service `rrmq` would set RRMQ_PORT and other variables that look like settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # Preferred, so that a cluster of one machine can run it.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: rrmq }
            - weight: 50
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: rrmq }
      containers:
        - name: rrmq
          image: rrmq
          ports:
            - { name: http, containerPort: 7001 }
            - { name: peers, containerPort: 7101 }
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: DOMAIN
              value: rrmq-peers.$(NAMESPACE).svc
            # The first members. The list stays as it is when `replicas` changes: further pods join by themselves.
            - name: RRMQ_PEERS
              value: rrmq-0.$(DOMAIN),rrmq-1.$(DOMAIN),rrmq-2.$(DOMAIN)
            - name: RRMQ_ADVERTISE
              value: $(POD).$(DOMAIN)
            - name: RRMQ_HOST_NAMES
              value: rrmq,rrmq.$(NAMESPACE),rrmq.$(NAMESPACE).svc
            # Members beyond the first three are removed when their pods have been gone for so long.
            - name: RRMQ_DROP_AFTER_MS
              value: '60000'
            - name: RRMQ_CLUSTER_SECRET_FILE
              value: /run/secrets/rrmq/cluster.secret
            - name: RRMQ_ADMIN_TOKEN_FILE
              value: /run/secrets/rrmq/admin.token
          # A node that joins answers nothing for up to 60 s, and a long log takes time to read.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 300
          # Does not depend on other nodes: a restart brings no majority back.
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A rolling update goes on when this node has caught up. An election is shorter than three periods.
          readinessProbe:
            httpGet: { path: '/readyz?for=rollout', port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          lifecycle:
            # Services stop sending new connections meanwhile. After SIGTERM a node needs at most 4 s.
            preStop:
              sleep: { seconds: 5 }
          resources:
            # No limit for the processor: a throttled leader misses heartbeats.
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /run/secrets/rrmq, readOnly: true }
      volumes:
        - name: secrets
          # 288 is 0440: readable by fsGroup.
          secret: { secretName: rrmq, defaultMode: 288 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
