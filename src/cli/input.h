// SPDX-License-Identifier: Apache-2.0
//
// What comes from a file or from standard input: values whole, operations line by line.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/notation.h"
#include "firn/result.h"
#include "firn/v1/kv.pb.h"

namespace firn::cli {

// --- Input.

// What fits into one request, with room for its frame.
inline constexpr std::size_t kInputBytesMax = std::size_t{128} << 20;

// Of the file, or of `standard_input` when the path is empty or "-". kNotFound, kIo;
// kInvalidArgument above kInputBytesMax.
Result<std::string> ReadInput(const std::string& path, std::FILE* standard_input);

// Lines of any bytes and number, one at a time. Not thread-safe.
class InputLines {
 public:
  // As ReadInput.
  static Result<InputLines> Open(const std::string& path, std::FILE* standard_input);

  // Without its end; nothing after the last. kIo; kInvalidArgument for a line that nothing needs.
  Result<std::optional<std::string>> Next();

 private:
  using File = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;
  InputLines(std::string name, File file) : name_(std::move(name)), file_(std::move(file)) {}

  std::string name_;
  File file_;
};

// --- Batch lines.
//
// Entries and operations as lines. `firn scan` writes KEY, tab, VALUE, which `firn batch` reads
// back byte for byte; people write "put KEY VALUE" and "del KEY". One input holds either the lines
// of a scan or such operations, and the first line that can only be one of them tells which: so a
// key that begins with # is told from a comment, and a misspelt "del" from a key.

struct LineFormat {
  Notation notation = Notation::kLiteral;
  bool is_json = false;
};

// With the end of the line.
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

  // The next operations, as many as one batch takes; none: that was all. One that is larger than a
  // batch comes alone. kInvalidArgument names the line.
  Result<v1::BatchWriteRequest> Next();

  // The last whose operations were given out.
  std::size_t line() const { return pending_.empty() ? number_ : number_ - 1; }

 private:
  enum class Kind : std::uint8_t { kUnknown, kOperations, kEntries };

  Result<bool> ReadOn();  // False at the end.
  Result<void> ReadLine(std::string_view line);
  Result<void> ReadWords(std::string_view line);
  Result<void> ReadEntry(std::string_view line);
  Result<void> ReadJson(std::string_view line);
  Result<void> Settle(Kind kind);
  v1::Operation& Add() { return pending_.emplace_back(); }
  Result<std::string> BytesOf(std::string_view text) const;

  InputLines lines_;
  const LineFormat format_;
  const Limits limits_;
  Kind kind_ = Kind::kUnknown;
  std::size_t number_ = 0;
  std::vector<std::string> unsettled_;  // Comments, or entries whose keys begin with #.
  std::deque<v1::Operation> pending_;   // Read, and not given out yet.
};

}  // namespace firn::cli
