# SPDX-License-Identifier: Apache-2.0
firn_part(undo
  SOURCES prefix_undo.cc
  USES cli_store cli_common replica_state replica_types etcd base PRECOMPILED rpc)
