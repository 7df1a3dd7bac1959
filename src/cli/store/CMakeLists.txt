# SPDX-License-Identifier: Apache-2.0
firn_part(cli_store
  SOURCES directory_store.cc etcd_command.cc etcd_connection.cc etcd_store.cc firn_store.cc
    key_actions.cc shell.cc store.cc store_command.cc
  USES client_verbs usage client replica db env base
  LINKS firn_etcd_messages PRECOMPILED rpc)
