// SPDX-License-Identifier: Apache-2.0
//
// What `firn load` and `firn dump` move. A file or a database is read into a RecordSink.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "firn/options.h"
#include "firn/result.h"

namespace firn::transfer {

// Where a row of a file begins.
struct Origin {
  // "users.json, line 1, item 7", or without a file "line 1, item 7"
  std::string Describe() const;

  std::string_view file{};
  std::uint64_t line = 0;
  std::uint64_t item = 0;  // Counts from 1 where a line may have many rows, and is otherwise 0.
};

// The views are valid only during the call that receives the record.
struct Record {
  std::string_view keyspace{};  // Empty for the database itself.
  std::string_view key{};
  std::string_view value{};
  std::int64_t expires_at_ms = 0;  // Since 1970. 0 is never.
  std::int64_t lease = 0;          // Of etcd's API. 0 is none.
  std::int64_t lease_ttl = 0;      // The lease's remaining seconds.
  Origin origin{};
};

class RecordSink {
 public:
  virtual ~RecordSink() = default;
  // Without a name, the options are those of the one keyspace that all records come from.
  virtual Result<void> AddKeyspace(std::string_view name, const KeyspaceOptions& options) = 0;
  virtual Result<void> Add(const Record& record) = 0;
};

// An error ends the iteration.
using RecordVisitor = std::function<Result<void>(const Record& record)>;

// In the order of Compression.
inline constexpr std::array<std::string_view, 4> kCompressionNames = {"none", "lz4", "zstd",
                                                                      "dense"};

// Quotes a key, a name or a cell for a message, and shortens it.
std::string Quoted(std::string_view bytes);

// "1 key", "2 keys"
inline std::string Counted(std::uint64_t count, const std::string& noun) {
  return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

inline Error BadInput(std::string cause) { return {ErrorCode::kInvalidArgument, std::move(cause)}; }

}  // namespace firn::transfer
