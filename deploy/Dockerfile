# Build from the repository root: docker build -f deploy/Dockerfile -t rrmq:local .
# Both stages run on the target architecture, because the LMDB binary and V8's code cache are specific to it.

FROM node:26-trixie-slim AS build
ENV TURBO_TELEMETRY_DISABLED=1
RUN npm install --global pnpm@10.34.9
WORKDIR /src
COPY . .
# The build starts a node once to generate V8's code cache, which a read-only container could not write.
RUN pnpm install --frozen-lockfile \
  && pnpm exec turbo run build --filter=./apps/node --filter=./apps/cli \
  && pnpm --filter=./apps/cli --config.inject-workspace-packages=true deploy --prod --ignore-scripts /opt/rrmq \
  && cp deploy/health-check.cjs LICENSE /opt/rrmq/

# Copy only the node binary (no npm, yarn or headers), its license notices and libatomic, which Debian's slim image lacks.
FROM debian:trixie-slim
COPY --from=build /usr/local/bin/node /usr/local/bin/node
COPY --from=build /usr/local/LICENSE /usr/local/share/doc/node/LICENSE
COPY --from=build /usr/lib/*-linux-gnu/libatomic.so.1 /usr/lib/
COPY --from=build /opt/rrmq /opt/rrmq
RUN ln -s /opt/rrmq/bin/rrmq.js /usr/local/bin/rrmq \
  && ln -s /opt/rrmq/node_modules/rrmq-node/bin/rrmq-node.js /usr/local/bin/rrmq-node \
  && useradd --uid 10001 --user-group --home-dir /data --no-create-home rrmq \
  && install -d -o 10001 -g 0 -m 0770 /data /backups

# Use a subdirectory, because the volume's root may contain lost+found.
# The address :: covers IPv6 and IPv4, and also works on a host without IPv6.
ENV RRMQ_DATA_DIR=/data/node \
  RRMQ_LISTEN=:: \
  RRMQ_URL=http://127.0.0.1:7001
# A numeric user lets Kubernetes verify runAsNonRoot.
USER 10001:10001
WORKDIR /data
VOLUME /data
EXPOSE 7001 7101
HEALTHCHECK --interval=5s --timeout=3s --start-period=90s --retries=3 \
  CMD ["node", "/opt/rrmq/health-check.cjs"]
# The exec form makes the node PID 1, so that it receives SIGTERM.
ENTRYPOINT ["node", "--heap-growing-percent=300", "/usr/local/bin/rrmq-node"]
