// SPDX-License-Identifier: Apache-2.0
//
// `firn scan` writes KEY, tab, VALUE, which `firn batch` reads back byte for byte. People write
// "put KEY VALUE" and "del KEY". An input uses only one of the two formats, and its first
// unambiguous line decides which. This distinguishes a key that starts with # from a comment, and a
// misspelled "del" from a key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "cli/common/input.h"
#include "cli/common/notation.h"
#include "firn/result.h"
#include "firn/v1/kv.pb.h"

namespace firn::cli {

struct LineFormat {
  Notation notation = Notation::kLiteral;
  bool is_json = false;
  bool keeps_backslashes = false;  // Reads literal text without decoding escapes.
};

// Includes the newline.
std::string EntryLine(const LineFormat& format, const v1::KeyValue& entry);

// Not thread-safe.
class BatchLines {
 public:
  struct Limits {
    int operations = 0;
    std::size_t bytes = 0;
  };

  BatchLines(InputLines lines, const LineFormat& format, const Limits& limits)
      : lines_(std::move(lines)), format_(format), limits_(limits) {}

  // Returns the next batch, which is empty at the end. An oversized operation gets its own batch.
  // kInvalidArgument names the bad line.
  Result<v1::BatchWriteRequest> Next();

  // The last line whose operations were returned.
  std::size_t line() const { return pending_.empty() ? number_ : number_ - 1; }

  // Whether the lines so far are in the format of `firn scan`, which escapes backslashes.
  bool is_scan_output() const { return kind_ == Kind::kEntries && !format_.keeps_backslashes; }

  // Describes the first escape that was decoded although it may be meant literally. Usually empty.
  const std::string& warning() const { return warning_; }

 private:
  enum class Kind : std::uint8_t { kUnknown, kOperations, kEntries };

  Result<bool> ParseNextLine();  // False at the end.
  Result<void> ReadLine(std::string_view line);
  Result<void> ReadOperation(std::string_view line);
  Result<void> ReadEntry(std::string_view line);
  Result<void> ReadJson(std::string_view line);
  Result<void> SetKind(Kind kind);
  v1::Operation& Add() { return pending_.emplace_back(); }
  Result<std::string> Decode(std::string_view text);

  InputLines lines_;
  const LineFormat format_;
  const Limits limits_;
  Kind kind_ = Kind::kUnknown;
  std::size_t number_ = 0;
  std::string warning_;
  std::vector<std::string> ambiguous_;  // Comments, or entries whose keys begin with #.
  std::deque<v1::Operation> pending_;   // Parsed but not yet returned.
};

}  // namespace firn::cli
