# SPDX-License-Identifier: Apache-2.0
# This node as a member of its cluster, as the services see it: state to wait for, and errors.
firn_part(member
  SOURCES replica_failure.cc rpc_error.cc shared_key_mark.cc
    snapshot_registry.cc status_watch.cc
  USES cluster_member replica db replica_types wal rpc net limits env format base
  LINKS firn_messages PRECOMPILED rpc)
