# SPDX-License-Identifier: Apache-2.0
firn_part(backup
  SOURCES backup_reader.cc backup_source.cc backup_writer.cc restoration.cc stored_backup.cc
  USES replica_snapshot replica_node replica_state archive db replica_types version stores env base)
if(FIRN_TESTS)
  firn_test_sources(replica_test
    backup_test.cc database_backup_test.cc stored_backup_test.cc)
endif()
