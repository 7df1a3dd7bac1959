#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# usage: compile.sh COMPILER ARGUMENT…
#
# Compiles for build/program, which ./dev run and ./dev test share. Ninja recompiles an object when
# its command changes, so the command names neither -Werror nor ccache. This script uses ccache if
# it is installed, and keeps the warnings in OBJECT.warnings, where ./dev test fails on them.
previous=
for argument; do
  [ "$previous" != -o ] || warnings=$argument.warnings
  previous=$argument
done
# ccache would hash an outdated precompiled header instead of its sources, and return a wrong one.
case $warnings in *.gch.warnings) rm -f "${warnings%.warnings}" ;; esac
if command -v ccache >/dev/null; then set -- ccache "$@"; fi
"$@" 2>"$warnings"
status=$?
cat "$warnings" >&2
if [ "$status" -ne 0 ] || [ ! -s "$warnings" ]; then rm "$warnings"; fi
exit "$status"
