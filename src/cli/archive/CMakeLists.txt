# SPDX-License-Identifier: Apache-2.0
# What the commands that read an archive share.
firn_part(archive_commands
  SOURCES archive_location.cc archive_restore.cc key_rotation.cc moment_flags.cc reported_url.cc
    recorded_store.cc time_text.cc
  USES cli_common replica_restore backup replica_node replica_state member_archive archive
    replica_types version s3 encryption stores env base)
if(FIRN_TESTS)
  firn_test(archive_commands_test
    SOURCES archive_location_test.cc reported_url_test.cc time_text_test.cc
    LINKS firn_archive_commands)
endif()
