# SPDX-License-Identifier: Apache-2.0
firn_part(backup SOURCES backup_writer.cc backup_reader.cc USES base)
if(FIRN_TESTS)
  firn_test(backup_test SOURCES backup_test.cc LINKS firn_backup)
endif()
