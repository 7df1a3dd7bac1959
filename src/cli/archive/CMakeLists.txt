# SPDX-License-Identifier: Apache-2.0
# What the commands that read an archive share.
firn_part(archive_commands
  SOURCES archive_catalog.cc archive_location.cc archive_restore.cc key_rotation.cc
    moment_flags.cc
    member_search.cc moment_search.cc reported_url.cc time_text.cc
  USES cli_common backup replica_node replica_state member_archive archive replica_types s3 wal
    etcd encryption stores env base)
if(FIRN_TESTS)
  firn_test(archive_commands_test
    SOURCES archive_location_test.cc moment_search_test.cc reported_url_test.cc time_text_test.cc
    LINKS firn_archive_commands firn_stores_testing)
endif()
