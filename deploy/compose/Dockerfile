# An image that contains only the likewise binary. Build it from the root of the
# repository: docker build -f deploy/compose/Dockerfile -t likewise .
FROM golang:1.26-alpine AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags=-s -o /likewise ./cmd/likewise

FROM alpine:3.22
COPY --from=build /likewise /usr/local/bin/likewise
USER 65532:65532
EXPOSE 8080 8180 7946/tcp 7946/udp 7947
ENTRYPOINT ["likewise"]
CMD ["serve"]
