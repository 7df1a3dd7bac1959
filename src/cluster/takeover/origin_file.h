// SPDX-License-Identifier: Apache-2.0
//
// The file ORIGIN of a node that has taken etcd's data over (docs/internals/format/raft-log.md). No
// other member can repair it, so it has a checksum and a copy.
#pragma once

#include <string>

#include "cluster/takeover/takeover_rules.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn::cluster {

struct Origin {
  std::string fingerprint;   // Of etcd's database in this member's folder.
  EtcdPosition founder;      // The data that the cluster began with.
  bool has_checksum = true;  // Releases up to 0.3.0 write none.
};

std::string Encode(const Origin& origin);
// Reads an intact copy. kNotFound if neither exists; kCorruption and kIo name the file.
Result<Origin> ReadOrigin(FileSystem& files, const std::string& node_directory);
// Durably writes the copies that differ from `origin`. Returns whether there were any.
Result<bool> WriteOrigin(const std::string& node_directory, const Origin& origin);

}  // namespace firn::cluster
