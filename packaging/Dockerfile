# The image of buoy. packaging/image lays out the files that it copies, and `make image` calls that. Nothing is pulled, and
# nothing runs during the build, so any machine can build it for either processor.
FROM scratch

ARG TARGETARCH
COPY $TARGETARCH/buoy /usr/bin/buoy
# The manual, which buoy's messages refer to, and the licenses.
COPY $TARGETARCH/doc /usr/share/doc/buoy
COPY ca-certificates.crt /etc/ssl/certs/ca-certificates.crt

# A new volume gets the owner of the folder that it covers.
COPY --chown=65532:65532 empty /var/lib/buoy
COPY --chown=65532:65532 empty /run/buoy
VOLUME /var/lib/buoy
USER 65532:65532

# There is no HEALTHCHECK: `buoy status --check` judges the cluster, so it fails on every member while one is stopped.
ENTRYPOINT ["/usr/bin/buoy"]
CMD ["run"]

ARG VERSION
ARG REVISION
ARG CREATED
ARG SOURCE=https://github.com/buoy-lb/buoy
LABEL org.opencontainers.image.title="buoy" \
      org.opencontainers.image.description="Keeps a floating IP on a healthy load balancer" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.url="$SOURCE" \
      org.opencontainers.image.source="$SOURCE" \
      org.opencontainers.image.documentation="$SOURCE/blob/main/docs/containers.md" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION" \
      org.opencontainers.image.created="$CREATED"
