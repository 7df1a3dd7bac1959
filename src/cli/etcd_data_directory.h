// SPDX-License-Identifier: Apache-2.0
//
// What `firn etcd serve` does with the contents of --data-dir.
#pragma once

#include <string>

#include "firn/result.h"

namespace firn::cli {

struct EtcdDataFlags {
  std::string wal_directory;  // Empty for etcd's default.
  bool forces_new_cluster = false;
};

// Fails if the node cannot start in `directory`. Changes nothing.
Result<void> CheckEtcdDataDirectory(const std::string& directory, const EtcdDataFlags& flags);

}  // namespace firn::cli
