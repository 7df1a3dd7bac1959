# SPDX-License-Identifier: Apache-2.0
firn_part(version
  SOURCES blob_liveness.cc blob_set.cc blob_value.cc damage.cc damage_registry.cc
    edit_checks.cc key_scale.cc level_sizing.cc levels.cc manifest.cc superblock.cc sync_mark.cc
    table_directory.cc table_file.cc table_meta.cc table_output.cc version.cc version_edit.cc
    version_set.cc
  USES sstable wal env format base)
if(FIRN_TESTS)
  firn_test_sources(db_test
    edit_checks_test.cc key_scale_test.cc manifest_test.cc
    table_file_test.cc version_test.cc)
endif()
