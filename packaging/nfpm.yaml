# What the deb and the rpm contain, for nfpm. tools/packages sets the variables; "make packages" runs it.
name: gopush
version: ${VERSION}
arch: ${ARCH}
section: net
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |-
  push server for browsers, phones and backends
  A backend pushes a message to a key, and every client that subscribes to the
  key receives it, in order. A client that was offline receives what it missed.

contents:
  - src: ${BINARY}
    dst: /usr/bin/gopush
    expand: true
    file_info: {mode: 0755}
  - src: ${STAGE}/gopush.service
    dst: /usr/lib/systemd/system/gopush.service
    expand: true
    file_info: {mode: 0644}
  - src: packaging/gopush.sysusers
    dst: /usr/lib/sysusers.d/gopush.conf
    file_info: {mode: 0644}

  # The group may read the configuration. The deb gets it from its postinst: dpkg unpacks before the group exists.
  - dst: /etc/gopush
    type: dir
    packager: deb
    file_info: {mode: 0750}
  - src: packaging/gopush.toml
    dst: /etc/gopush/gopush.toml
    type: config
    packager: deb
    file_info: {mode: 0640}
  - dst: /etc/gopush
    type: dir
    packager: rpm
    file_info: {mode: 0750, group: gopush-secrets}
  - src: packaging/gopush.toml
    dst: /etc/gopush/gopush.toml
    type: config|noreplace
    packager: rpm
    file_info: {mode: 0640, group: gopush-secrets}

  - src: ${STAGE}/gopush.1.gz
    dst: /usr/share/man/man1/gopush.1.gz
    expand: true
    file_info: {mode: 0644}

  # Folders that are named here are removed with the rpm. dpkg removes every empty one.
  - {dst: /usr/share/gopush, type: dir}
  - {dst: /usr/share/doc/gopush, type: dir}
  - {dst: /usr/share/doc/gopush/bench, type: dir}
  - {dst: /usr/share/doc/gopush/docs, type: dir}
  - {dst: /usr/share/doc/gopush/docs/start, type: dir}
  - {dst: /usr/share/doc/gopush/docs/start/receive, type: dir}
  - {dst: /usr/share/doc/gopush/docs/frameworks, type: dir}
  - {dst: /usr/share/doc/gopush/docs/recipes, type: dir}
  - {dst: /usr/share/doc/gopush/docs/features, type: dir}
  - {dst: /usr/share/doc/gopush/docs/operate, type: dir}
  - {dst: /usr/share/doc/gopush/docs/reference, type: dir}
  - {dst: /usr/share/doc/gopush/docs/migrate, type: dir}
  - {dst: /usr/share/doc/gopush/docs/internals, type: dir}
  - {dst: /usr/share/licenses/gopush, type: dir, packager: rpm}
  - src: ${STAGE}/share/*
    dst: /usr/share/gopush/
    expand: true
    file_info: {mode: 0644}
  # The manual, where alerts name its pages.
  - src: docs/
    dst: /usr/share/doc/gopush/docs
    file_info: {mode: 0644}
  - src: bench/README.md
    dst: /usr/share/doc/gopush/bench/README.md
    file_info: {mode: 0644}
  - src: ${STAGE}/changelog.gz
    dst: /usr/share/doc/gopush/changelog.gz
    expand: true
    file_info: {mode: 0644}
  - src: ${STAGE}/copyright
    dst: /usr/share/doc/gopush/copyright
    expand: true
    file_info: {mode: 0644}
  - src: LICENSE
    dst: /usr/share/licenses/gopush/LICENSE
    type: license
    packager: rpm
    file_info: {mode: 0644}

overrides:
  deb:
    depends: [systemd | systemd-standalone-sysusers | systemd-sysusers]
    recommends: [ca-certificates]
    scripts:
      postinstall: packaging/deb/postinst
      preremove: packaging/deb/prerm
      postremove: packaging/deb/postrm
  rpm:
    depends: [systemd]
    recommends: [ca-certificates]
    scripts:
      preinstall: packaging/rpm/pre
      postinstall: packaging/rpm/post
      preremove: packaging/rpm/preun
      postremove: packaging/rpm/postun
    rpm:
      buildhost: localhost # else the name of the machine, and no two machines would build the same package
