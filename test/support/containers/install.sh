#!/bin/sh
# Installs Compose, Kubernetes and etcd for the tests, once. Debian 12 lacks the first two. Needs micromamba.
set -eu
folder="${XDG_CACHE_HOME:-$HOME/.cache}/pinset/container-tools-1"
[ -f "$folder/complete" ] && exit
rm -rf "$folder"
micromamba create --yes --quiet --prefix "$folder" --channel conda-forge \
  docker-compose=5.5 etcd=3.4 kubernetes-client=1.34 kubernetes-server=1.34
touch "$folder/complete"
