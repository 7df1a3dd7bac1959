# SPDX-License-Identifier: Apache-2.0
firn_part(version
  SOURCES version_set.cc manifest.cc superblock.cc table_file.cc table_meta.cc version.cc
          table_output.cc version_edit.cc
  USES format sstable wal env base)
if(FIRN_TESTS)
  firn_test(version_test
    SOURCES manifest_test.cc table_file_test.cc version_test.cc
    LINKS firn_version)
endif()
