# SPDX-License-Identifier: Apache-2.0
# Connects a command to a cluster, and reads and writes the keys of a directory or of either API.
firn_part(cli_store
  SOURCES batch_lines.cc client_command.cc cluster_address.cc cluster_keyspace.cc
    directory_command.cc long_call.cc
    directory_feed.cc directory_opener.cc directory_store.cc etcd_command.cc etcd_connection.cc
    etcd_feed.cc etcd_store.cc firn_feed.cc firn_store.cc key_actions.cc keyspace_catalog.cc
    member_status.cc plaintext_output.cc shell.cc shell_words.cc store.cc store_command.cc
  USES archive_commands cli_common archive encryption s3 db db_follow replica_types client tls env
    client_database db_directory base
  LINKS firn_etcd_messages PRECOMPILED rpc)
