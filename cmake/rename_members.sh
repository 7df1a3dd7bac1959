#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# usage: rename_members.sh OBJCOPY LIBRARY ITS_OBJECT…
#
# Code that was compiled with older headers has its own copies of the implicit members of Options,
# which skip newer fields. The linker would prefer those, so the static library's get other names.
set -eu
objcopy=$1 library=$2 object=$3
# objcopy cannot change the bytecode of Clang or GCC.
if [ "$(head -c 2 "$object")" = BC ] || grep -qF .gnu.lto_.symtab "$object"; then exit 0; fi
set --
for member in C1Ev C2Ev C5Ev C1ERKS0_ C2ERKS0_ C5ERKS0_ C1EOS0_ C2EOS0_ C5EOS0_ aSERKS0_ aSEOS0_; do
  set -- "$@" --redefine-sym "_ZN4firn7Options$member=_ZN4firn7Options$member.own"
done
exec "$objcopy" "$@" "$library"
