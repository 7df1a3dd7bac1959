// SPDX-License-Identifier: Apache-2.0
//
// Decodes the responses that a Connection gets, and checks them against their requests, so that no
// response can crash its caller or keep it in a loop. Unknown fields are skipped. Views point into
// `bytes`. A malformed response is kCorruption.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "db/remote/connection.h"

namespace firn::client {

struct DecodedRead {
  std::vector<remote::QueryResult> results{};
  remote::ReadPoint point{};
  std::string_view snapshot{};
  std::chrono::milliseconds snapshot_timeout{0};
  // Its buffer is unset. A page with an operation of a newer release is left out.
  std::optional<remote::ChangePage> changes{};
  std::uint64_t clock_min_ms = 0;
  std::uint64_t clock_max_ms = 0;
};
Result<DecodedRead> DecodeRead(std::string_view bytes, const remote::ReadRequest& request);

// It is empty if it is malformed. An error would tell the caller that nothing was written.
remote::CommitResponse DecodeCommitResponse(std::string_view bytes);

// Leaves the page's buffer unset. An operation of a newer release is kUnsupported.
Result<remote::ChangePage> DecodeChanges(std::string_view bytes, std::uint64_t after_revision);

struct DecodedKeyspace {
  remote::KeyspaceId id{};
  std::uint64_t expire_after_ms = 0;
  std::optional<Compression> compression{};
};
struct KeyspacePage {
  std::vector<DecodedKeyspace> keyspaces{};
  bool has_more = false;
};
Result<KeyspacePage> DecodeKeyspaces(std::string_view bytes, std::string_view after_name);
Result<DecodedKeyspace> DecodeOpenedKeyspace(std::string_view bytes, std::string_view name);

struct DecodedStatus {
  struct Member {
    std::uint64_t node_id = 0;
    std::string_view address{};
  };
  std::uint64_t node_id = 0;
  std::uint64_t leader_id = 0;
  std::vector<Member> members{};
  std::uint64_t cluster_id = 0;
  std::uint64_t origin_id = 0;
  std::uint64_t term = 0;
};
Result<DecodedStatus> DecodeStatus(std::string_view bytes);

// Returns the token of an AuthenticateResponse.
Result<std::string_view> DecodeLogin(std::string_view bytes);

}  // namespace firn::client
