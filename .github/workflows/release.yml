# A tag such as v1.2.3 drafts a release and pushes the image. See "Releases" in CONTRIBUTING.md.
name: release
on:
  push: {tags: ["v[0-9]+.[0-9]+.[0-9]+*"]}
permissions: {contents: read}
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions: {contents: write}
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with: {persist-credentials: false, fetch-depth: 0}
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with: {go-version-file: go.mod, cache: false} # other workflows can write to the cache
      - name: Install goreleaser
        run: '"$CONDA/bin/conda" create --quiet --yes --prefix "$RUNNER_TEMP/tools" --override-channels -c conda-forge goreleaser=2'
      - run: '"$RUNNER_TEMP/tools/bin/goreleaser" release'
        env: {GITHUB_TOKEN: "${{ github.token }}"}
      - run: deploy/release/build-image
      - name: Push the image, if .goreleaser.yaml names a registry
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          registry=$(sed -n 's/^  - REGISTRY=\([^ ]*\).*/\1/p' .goreleaser.yaml)
          if [[ -z $registry ]]; then
            echo "::warning::The image was not pushed. Set REGISTRY in .goreleaser.yaml."
            exit
          fi
          buildah login --username "$REGISTRY_USER" --password-stdin "${registry%%/*}" <<<"$REGISTRY_PASSWORD"
          buildah manifest push --all likewise "docker://$registry/likewise:${GITHUB_REF_NAME#v}"
