# Runs three nodes on one machine: docker compose -f deploy/compose.yaml up --detach
name: rrmq

x-confined: &confined
  image: rrmq:local
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-node: &node
  <<: *confined
  # The `secrets` service builds the image.
  pull_policy: never
  depends_on:
    secrets: { condition: service_completed_successfully }
  # A node that the cluster has rejected exits once and must be restarted to rejoin.
  restart: unless-stopped
  ulimits:
    nofile: 20000
  environment:
    RRMQ_PEERS: rrmq-1,rrmq-2,rrmq-3
    RRMQ_CLUSTER_SECRET_FILE: /run/secrets/cluster.secret
    RRMQ_ADMIN_TOKEN_FILE: /run/secrets/admin.token

services:
  # Generates the secrets on first start. Compose secrets are not used because they keep their owner from the host,
  # which is not the node's user.
  secrets:
    <<: *confined
    build: { context: .., dockerfile: deploy/Dockerfile }
    network_mode: none
    healthcheck: { disable: true }
    volumes: ['secrets:/data']
    entrypoint:
      - sh
      - -ec
      - |
        umask 077
        for file in cluster.secret admin.token; do
          [ -s $$file ] || node -p 'crypto.randomBytes(32).toString("hex")' > $$file
        done

  rrmq-1:
    <<: *node
    ports: ['127.0.0.1:7001:7001']
    volumes: ['data-1:/data', 'secrets:/run/secrets:ro']

  rrmq-2:
    <<: *node
    ports: ['127.0.0.1:7002:7001']
    volumes: ['data-2:/data', 'secrets:/run/secrets:ro']

  rrmq-3:
    <<: *node
    ports: ['127.0.0.1:7003:7001']
    volumes: ['data-3:/data', 'secrets:/run/secrets:ro']

volumes:
  secrets:
  data-1:
  data-2:
  data-3:
