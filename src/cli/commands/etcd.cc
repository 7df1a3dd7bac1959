// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd`, the parent of the commands that concern etcd.
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"

namespace firn::cli {

void AddEtcdCommand(const Command& firn) {
  const Command parent =
      firn.Add("etcd", "Run in place of etcd, migrate data, or get an auth token", R"(Examples:
  etcdctl --endpoints old:2379 snapshot save etcd.db && firn etcd import etcd.db
  export FIRN_CLIENT_TOKEN=$(firn etcd token --user root); firn backup monday.firn
  firn etcd export firn.db && etcdutl snapshot restore firn.db --data-dir new.etcd

The node must run with --etcd-listen. Snapshots contain etcd's keys with their revisions, leases,
users and roles. Only 'firn backup' also saves the keys of firn.v1. If authentication is enabled,
import and export need a user with the root role.)");
  AddEtcdServeCommand(parent);
  AddEtcdImportCommand(parent);
  AddEtcdExportCommand(parent);
  AddEtcdTokenCommand(parent);
}

}  // namespace firn::cli
