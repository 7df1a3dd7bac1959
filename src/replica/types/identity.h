// SPDX-License-Identifier: Apache-2.0
// A node's identity, written once to the file IDENTITY when its data directory is created
// (docs/internals/format/raft-log.md). A directory without it never starts as a member, because a
// node whose disk was wiped could vote twice in a term (I-R8).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "env/file_system.h"
#include "firn/result.h"
#include "raft/types.h"

namespace firn {

inline constexpr std::string_view kIdentityFileName = "IDENTITY";

struct Identity {
  std::uint64_t cluster = 0;  // Random, the same on all nodes.
  NodeId node;
  std::uint64_t directory = 0;  // Random, unique to this directory.

  friend bool operator==(const Identity&, const Identity&) = default;
};

std::string Encode(const Identity& identity);
// kCorruption, kUnsupported.
Result<Identity> DecodeIdentity(std::string_view bytes);

// kNotFound when the directory has none; kCorruption names the file.
Result<Identity> ReadIdentity(FileSystem& files, const std::string& directory);
// Durable once it returns. kAlreadyExists.
Result<void> WriteIdentity(FileSystem& files, const std::string& directory,
                           const Identity& identity);

// Returns a random cluster or directory id. It is never 0, which means none, and its first hex
// digit is nonzero, because etcdctl and other tools omit leading zeros.
std::uint64_t NewId();
// Formats an id as users see and type it: "00c0ffee00c0ffee".
std::string FormatId(std::uint64_t id);

}  // namespace firn
