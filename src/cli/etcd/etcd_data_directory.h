// SPDX-License-Identifier: Apache-2.0
//
// What `firn etcd serve` does with the contents of --data-dir, before the node starts.
// cluster/takeover/member_folder.h has the layout, and docs/etcd/takeover.md the rules.
#pragma once

#include <string>

#include "env/posix_descriptor.h"
#include "firn/result.h"
#include "server/config/config.h"

namespace firn::cli {

struct EtcdDataFlags {
  std::string wal_directory;  // Empty for etcd's default.
  bool forces_new_cluster = false;
};

// Replaces `config.data` with the node's directory, and sets `config.etcd_directory` if the node is
// to take etcd's data over. Carries out --force-new-cluster. Returns a lock to hold while the node
// runs. kConflict, with what to do, if the directory must not be served.
Result<posix::Descriptor> PrepareEtcdDataDirectory(const EtcdDataFlags& flags,
                                                   server::Config& config);

// Returns member/firn below a --data-dir that has it, and otherwise the directory itself.
std::string NodeOfDataDirectory(const std::string& directory);

}  // namespace firn::cli
