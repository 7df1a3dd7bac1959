# SPDX-License-Identifier: Apache-2.0
firn_part(cli_store
  SOURCES store.cc
  USES client_verbs client db base
  LINKS firn_etcd_messages PRECOMPILED rpc)
