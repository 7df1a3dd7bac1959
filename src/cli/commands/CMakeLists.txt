# SPDX-License-Identifier: Apache-2.0
# One file a command, and what only that command needs.
pkg_check_modules(editline REQUIRED IMPORTED_TARGET libedit)
firn_part(commands
  SOURCES add_member.cc archive.cc auth.cc backup.cc batch.cc bench.cc cas.cc cert.cc
    certificate_files.cc cluster_dump.cc
    cluster_load.cc commands.cc compact.cc config_show.cc count.cc del.cc demo.cc demo_load.cc
    demo_script.cc du.cc dump.cc etcd.cc etcd_export.cc etcd_import.cc etcd_serve.cc etcd_token.cc
    flush.cc get.cc help.cc import.cc import_leveldb.cc import_rocksdb.cc increment.cc inspect.cc
    levels.cc load_flags.cc load_input.cc load_numbers.cc
    load.cc members.cc node.cc open.cc promote.cc put.cc recover.cc remove_member.cc repair.cc
    restore.cc restore_archive.cc restore_backup.cc restore_etcd_snapshot.cc role.cc scan.cc
    serve.cc setting_flags.cc stats.cc status.cc top.cc transfer.cc undo.cc user.cc verify.cc
    watch.cc keyspace.cc settle.cc snapshot.cc
  USES server etcd_api cli_etcd cluster undo cli_store archive_commands import cli_common takeover
    backup replica_node server_config replica_state usage node transfer db db_follow db_repair
    replica_types db_directory client version net sstable wal etcd tls s3 encryption format env base
    page replica_restore
  LINKS firn_etcd_messages PRECOMPILED rpc)
target_compile_definitions(firn_commands PRIVATE FIRN_VERSION="${PROJECT_VERSION}")
target_link_libraries(firn_commands PRIVATE PkgConfig::editline)
