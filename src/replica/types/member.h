// SPDX-License-Identifier: Apache-2.0
//
// What a cluster records about each of its members.
#pragma once

#include <string>
#include <string_view>

#include "base/coding.h"
#include "firn/result.h"
#include "raft/types.h"

namespace firn {

// "node 3"
inline std::string NodeLabel(NodeId id) { return "node " + std::to_string(id.value); }

struct Member {
  std::string directory;       // Random data directory id, so a wiped node counts as a new one.
  std::string peer_address;    // Where peers reach it, "host:port".
  std::string client_address;  // Where clients reach it.
  // The rest is set only for members that are managed by their peer URLs (docs/etcd/operate.md).
  std::string peer_urls{};  // Comma-separated, as given. The first one holds `peer_address`.
  std::string name{};       // From the initial cluster, until the member publishes its own.
  bool wants_vote = false;  // Announced as a voter, so it requests its own promotion.

  // Whether the member is announced, and no directory has taken its place yet.
  bool is_unstarted() const { return directory.empty() && !peer_urls.empty(); }

  friend bool operator==(const Member&, const Member&) = default;
};

// Encode and decode the context of a membership change. kCorruption if malformed.
std::string Encode(const Member& member);
Result<Member> DecodeMember(std::string_view bytes);

// A member as part of a longer record. The URLs follow the other fields, in records that have them.
void PutMember(std::string& out, const Member& member, bool with_urls);
Member TakeMember(Decoder& in);
void TakeUrls(Decoder& in, Member& member);

}  // namespace firn
