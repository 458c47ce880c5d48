# The image has the likewise binary, CA certificates and /tmp. Build it from the root of the repository:
#
#   docker build -f deploy/release/Dockerfile -t likewise .
#
# For a release, build-image replaces the first stage with a folder that has the released binary.
FROM golang:1.26-alpine AS files
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags=-s -o /image/usr/bin/likewise ./cmd/likewise \
 && install -D -m 644 /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/ca-certificates.crt \
 && install -d -m 1777 /image/tmp

FROM scratch
COPY --from=files /image/ /
ENV PATH=/usr/bin
USER 65532:65532
EXPOSE 8080 8180 7946/tcp 7946/udp 7947
ENTRYPOINT ["likewise"]
CMD ["serve"]
