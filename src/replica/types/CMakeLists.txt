# SPDX-License-Identifier: Apache-2.0
# What the parts of a replica and its callers share: commands, members, requests and statuses.
firn_part(replica_types
  SOURCES command.cc commit_list.cc database_commands.cc identity.cc member.cc
    member_addresses.cc origin.cc replica_status.cc span.cc wide_commits.cc
  USES version wal etcd env raft format base)
