#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# usage: optimize_whole.sh PROBE OUTPUT [LAUNCHER…] COMPILER OBJECT…
#
# Turns GCC's bytecode into one object of machine code. GCC adds a sanitizer's checks and chooses
# sections only in this step, so it gets the flags for both that the object PROBE has recorded.
set -eu
probe=$1 output=$2
shift 2
flags=$(LC_ALL=C grep -aoE ' -f(no-)?(sanitize[[:graph:]]*|(function|data)-sections)' "$probe") || [ $? -eq 1 ]
for flag in $flags; do set -- "$@" "$flag"; done
# Several partitions would need symbol names that may collide with the application's, and GCC 12
# crashes on them.
"$@" -r -flto=auto -flto-partition=one -flinker-output=nolto-rel -o "$output.tmp"
# A killed link leaves an empty file, which Make would consider up to date.
mv "$output.tmp" "$output"
