# SPDX-License-Identifier: Apache-2.0
# What an archive is opened with, and what it reports to its owner.
firn_part(archive_setup
  SOURCES archive_setup.cc
  USES version env base)
