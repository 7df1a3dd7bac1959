# SPDX-License-Identifier: Apache-2.0
# One file a command. A target of their own would parse CLI11 and gRPC once more.
target_sources(firn_client_verbs PRIVATE
  add_member.cc backup.cc compact.cc demo.cc flush.cc help.cc levels.cc members.cc promote.cc
  remove_member.cc stats.cc status.cc transfer.cc
  PUBLIC FILE_SET HEADERS FILES commands.h config_show.h serve.h)
target_sources(firn_cli_store PRIVATE
  auth.cc batch.cc cas.cc count.cc del.cc du.cc get.cc put.cc role.cc scan.cc top.cc user.cc)
target_link_libraries(firn_client_verbs PRIVATE firn_page)
target_sources(firn_cli PRIVATE
  bench.cc cert.cc config_show.cc etcd.cc etcd_export.cc etcd_import.cc etcd_serve.cc etcd_token.cc
  import.cc import_leveldb.cc import_rocksdb.cc inspect.cc main.cc node.cc open.cc recover.cc
  repair.cc restore.cc serve.cc verify.cc archive.cc undo.cc cluster_load.cc dump.cc load.cc)
target_link_libraries(firn_cli PRIVATE firn_client_verbs firn_cli_store firn_node firn_etcd firn_undo
  firn_transfer)
