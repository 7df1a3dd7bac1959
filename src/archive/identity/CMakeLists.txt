# SPDX-License-Identifier: Apache-2.0
# What a directory remembers to recognize its archives, their mounts and its own copies.
firn_part(archive_identity
  SOURCES former_archives.cc home.cc
  USES archive_format stores db env base)
