#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Regenerates the stubs in this folder from proto/firn/v1. It needs Go and protoc.
set -eu

stubs=$(cd "$(dirname "$0")" && pwd)
plugins=$(mktemp -d)
trap 'rm -rf "$plugins"' EXIT

# With a version, "go install" neither reads nor changes go.mod.
GOBIN=$plugins go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
GOBIN=$plugins go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2

# The protos keep their go_package for the users who generate their own stubs.
package=firn.example/firn/firnv1
options=module=$package
set --
for name in kv database cluster storage; do
  options="$options,Mfirn/v1/$name.proto=$package"
  set -- "$@" "firn/v1/$name.proto"
done
PATH=$plugins:$PATH protoc --proto_path="$stubs/../../../proto" \
  --go_out="$options:$stubs" --go-grpc_out="$options:$stubs" "$@"
