# SPDX-License-Identifier: Apache-2.0
firn_part(backup SOURCES backup_writer.cc backup_reader.cc stored_backup.cc USES stores base)
if(FIRN_TESTS)
  firn_test(backup_test SOURCES backup_test.cc stored_backup_test.cc
    LINKS firn_backup firn_stores_testing)
endif()
