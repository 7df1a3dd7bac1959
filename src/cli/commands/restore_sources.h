// SPDX-License-Identifier: Apache-2.0
//
// The sources of `firn restore`, one file each. Each prints its result, and removes its partial
// output if it fails.
#pragma once

#include <string>

#include "archive/encryption/key.h"
#include "cli/common/strict_flag.h"
#include "firn/result.h"
#include "server/stop_signals.h"

namespace firn::cli {

struct RestoreRequest {
  std::string source;
  std::string directory;  // Empty to verify the source only.
  bool shows_progress = false;
  const server::StopSignals& signals;  // A signal aborts the restore with kClosed.
  const StrictFlag& strict;
  bool skips_hash_check = false;
  encryption::OptionalKey key{};
};

// From a file, the library's backup or checkpoint, a URL or, for "-", from standard input.
Result<void> RestoreBackup(const RestoreRequest& request);
Result<void> RestoreEtcdSnapshot(const RestoreRequest& request);

// Also for `firn etcd import`. The flag has the name that etcdutl gives it.
inline constexpr const char* kSkipHashCheckHelp = "Take a file of etcd that has no checksum";
Result<void> RequireChecksum(const std::string& path, bool has_checksum, bool skips_hash_check);

}  // namespace firn::cli
