# The files of a release. CONTRIBUTING.md says how to build, test and publish them.
version: 2
project_name: likewise
dist: bin/release

# The only place that names the project's owner. The project has no public home yet.
env:
  - MAINTAINER=The Likewise authors # of the deb package; add an email address
  - REGISTRY= # HOST/OWNER; a release pushes its image to HOST/OWNER/likewise, and pushes none while this is empty

before:
  hooks:
    - deploy/release/prepare {{ .Version }}

builds:
  - main: ./cmd/likewise
    env: [CGO_ENABLED=0]
    goos: [linux, darwin]
    goarch: [amd64, arm64]
    flags: [-trimpath]
    ldflags: ["-s -X {{ .ModulePath }}/cmd/likewise/internal/cli.version=v{{ .Version }}"]
    mod_timestamp: "{{ .CommitTimestamp }}"

archives:
  - files:
      - LICENSE
      - README.md
      - CHANGELOG.md
      - {src: bin/prepared/completions/*, dst: completions}

nfpms:
  - formats: [deb]
    file_name_template: "{{ .ProjectName }}_{{ .Version }}_{{ .Arch }}"
    maintainer: "{{ .Env.MAINTAINER }}"
    description: Counts likes and dislikes in PostgreSQL
    license: Apache-2.0
    section: web
    contents:
      - {src: LICENSE, dst: /usr/share/doc/likewise/copyright}
      - {src: bin/prepared/completions/likewise.bash, dst: /usr/share/bash-completion/completions/likewise}
      - {src: bin/prepared/completions/likewise.zsh, dst: /usr/share/zsh/vendor-completions/_likewise}
      - {src: bin/prepared/completions/likewise.fish, dst: /usr/share/fish/vendor_completions.d/likewise.fish}
      - {src: deploy/debian/likewise.service, dst: /usr/lib/systemd/system/likewise.service, file_info: {mode: 0644}}
      - {src: deploy/debian/likewise-backup.service, dst: /usr/lib/systemd/system/likewise-backup.service, file_info: {mode: 0644}}
      - {src: deploy/debian/likewise-backup.timer, dst: /usr/lib/systemd/system/likewise-backup.timer, file_info: {mode: 0644}}
      - {src: deploy/debian/likewise-relay@.service, dst: /usr/lib/systemd/system/likewise-relay@.service, file_info: {mode: 0644}}
      - {src: deploy/debian/likewise.env, dst: /etc/likewise/likewise.env, type: config, file_info: {mode: 0600}}
      - {src: deploy/debian/backup, dst: /usr/share/likewise/backup, file_info: {mode: 0755}}
      - {src: deploy/debian/likewise-admin, dst: /usr/sbin/likewise-admin, file_info: {mode: 0755}}
    dependencies: [adduser, ca-certificates]
    recommends: [postgresql-client] # for the backups
    suggests: [postgresql]
    scripts:
      postinstall: deploy/debian/postinst
      preremove: deploy/debian/prerm
      postremove: deploy/debian/postrm

checksum:
  name_template: checksums.txt
  extra_files: [{glob: bin/prepared/*.tgz}]

changelog:
  disable: true # CHANGELOG.md is written by hand

release:
  draft: true
  prerelease: auto
  extra_files: [{glob: bin/prepared/*.tgz}]
