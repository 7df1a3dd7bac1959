// SPDX-License-Identifier: Apache-2.0
//
// The JOIN file. Until a joining node has a node id, the cluster knows it by its random directory
// id. JOIN stores that id with the advertised addresses, so an interrupted join resumes as the same
// node. It is deleted once the join completes. Its format is that of name_value_lines.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "env/file_system.h"
#include "firn/result.h"
#include "replica/types/member.h"

namespace firn::cluster {

struct JoinAttempt {
  std::uint64_t directory = 0;
  std::string join_list;       // The join list.
  std::string client_address;  // As advertised.
  std::string peer_address;
  std::string defers_to{};
  std::string provisional_list{};  // For FIRST_START, which is written after IDENTITY.

  // Whether the list is an initial cluster instead of client addresses.
  bool has_peer_urls() const { return join_list.contains('='); }
  Member member() const;

  friend bool operator==(const JoinAttempt&, const JoinAttempt&) = default;
};

// Returns nullopt if the file is missing, or kCorruption with its path.
Result<std::optional<JoinAttempt>> ReadJoinFile(FileSystem& files, const std::string& directory);
std::string Encode(const JoinAttempt& attempt);

}  // namespace firn::cluster
