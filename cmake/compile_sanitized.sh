#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# usage: compile_sanitized.sh COMPILER ARGUMENT…
#
# Compiles for the sanitizer builds, through ccache if it is installed. Clang's precompiled headers
# contain their own path, so ccache would share no object between clones. It therefore hashes
# HEADER.pch.sum instead, which is the digest of the flags and all the text that the header was made from.
set -euo pipefail
command -v ccache >/dev/null || exec "$@"
previous='' output='' dependencies=''
for argument; do
  case $previous in -o) output=$argument ;; -MF) dependencies=$argument ;; esac
  previous=$argument
done
if [[ $output != *.pch ]]; then
  arguments=()
  for argument; do # ccache 4.7 makes the other paths relative, but not this one.
    [[ $argument != /*/cmake_pch.hxx ]] || argument=$(realpath --no-symlinks --relative-to=. "$argument")
    arguments+=("$argument")
  done
  CCACHE_PCH_EXTSUM=1 exec ccache "${arguments[@]}"
fi

rm -f "$output.sum"
"$@" # Not from the cache, where it would name the files of another clone.
# Without a sum, ccache hashes the header itself.
{
  printf '%s\n' "${@//"${CCACHE_BASEDIR:-}"/}"
  sed '1s/^[^:]*://; s/\\$//' "$dependencies" | xargs cat
} | sha256sum >"$output.sum" || rm "$output.sum"
