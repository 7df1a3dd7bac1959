# SPDX-License-Identifier: Apache-2.0
firn_part(undo
  SOURCES etcd_keys.cc firn_keys.cc prefix_undo.cc
  USES cli_store cli_common client replica etcd base
  LINKS firn_etcd_messages PRECOMPILED rpc)
