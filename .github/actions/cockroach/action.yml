# Fetches CockroachDB's program, checks it against the sum that its origin publishes
# beside it, and names it in COCKROACH_BINARY. Nothing else in the project does.
name: cockroach
description: Fetch CockroachDB's program and name it in COCKROACH_BINARY
inputs:
  version: {description: "release of CockroachDB, as vYY.R.PP", required: true}
runs:
  using: composite
  steps:
    - shell: bash # with pipefail
      env:
        ARCHIVE: cockroach-${{ inputs.version }}.linux-amd64.tgz
        FOLDER: ${{ runner.temp }}/cockroach
      run: |
        mkdir -p "$FOLDER"
        cd "$FOLDER"
        fetch() { curl --fail --silent --show-error --location --retry 3 "https://binaries.cockroachdb.com/$1"; }
        fetch "$ARCHIVE" >"$ARCHIVE"
        sum=$(fetch "$ARCHIVE.sha256sum" | cut -d ' ' -f 1)
        echo "$sum  $ARCHIVE" | sha256sum --check --strict
        tar --extract --gzip --strip-components=1 --file "$ARCHIVE"
        rm "$ARCHIVE"
        ./cockroach version
        echo "COCKROACH_BINARY=$FOLDER/cockroach" >>"$GITHUB_ENV"
