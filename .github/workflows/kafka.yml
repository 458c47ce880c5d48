# The relay against a real Kafka broker. All other tests use kfake.
name: kafka
on:
  push: {branches: [main]}
  pull_request:
  workflow_dispatch:
permissions: {contents: read}
jobs:
  relay:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    services:
      kafka:
        image: apache/kafka:4.1.0 # by default, one broker that advertises localhost:9092
        ports: ["9092:9092"]
        options: >-
          --health-cmd "/opt/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list"
          --health-interval 5s --health-timeout 30s --health-retries 20
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with: {persist-credentials: false}
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with: {go-version-file: go.mod, cache-dependency-path: "**/go.sum"}
      - run: make test PACKAGES="./e2e/commands -v -run TestKafkaConsumerCountsEqualGetCounts"
        env: {LIKEWISE_TEST_KAFKA: "localhost:9092"}
