// SPDX-License-Identifier: Apache-2.0
//
// A window on the text of a file, which moves forward by whole rows and knows its line number.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "cli/transfer/byte_source.h"
#include "cli/transfer/record.h"
#include "firn/result.h"

namespace firn::transfer {

class TextInput {
 public:
  // This many zeros follow text(), so that a parser can read whole vectors.
  static constexpr std::size_t kPaddingBytes = 64;

  // `name` appears in errors. `source` yields UTF-8.
  TextInput(std::string name, ByteSource source)
      : name_(std::move(name)), source_(std::move(source)) {}
  // Converts `source` as Decompressed and AsUtf8 do.
  static Result<TextInput> Open(std::string name, ByteSource source, const std::string& encoding,
                                std::size_t memory_bytes);

  std::string_view text() const { return {buffer_.data() + begin_, end_ - begin_}; }
  bool reaches_end() const { return reaches_end_; }
  std::uint64_t line() const { return line_; }  // Of the start of text().
  Origin origin() const { return {.file = name_, .line = line_}; }

  void Consume(std::size_t bytes, std::uint64_t lines) {
    begin_ += bytes;
    line_ += lines;
  }
  // Doubles text() or reaches the end, so that parsing a long row again takes linear time in all.
  // Invalidates views. Requires !reaches_end().
  Result<void> ReadMore();
  // Reads until text() has that size or reaches the end.
  Result<void> Fill(std::size_t bytes);
  // Consumes a line, if there is one.
  Result<void> SkipLine();
  // Consumes the byte order marks that text() starts with, and returns whether it had any. Files
  // that were joined have one before each part.
  bool SkipMarks();

  // "users.csv, line 7: "
  std::string Where(std::uint64_t line) const;
  // Puts the file and the current line before the cause of a kInvalidArgument.
  Error Locate(Error error) const;

 private:
  std::string name_;
  ByteSource source_;
  std::string buffer_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  bool reaches_end_ = false;
  std::uint64_t line_ = 1;
};

// Counts LF, CRLF and CR.
std::uint64_t CountLineEnds(std::string_view text);

inline constexpr const char* kNotUtf8 =
    "the text is not UTF-8: name its encoding, such as --encoding windows-1252 for Excel in "
    "Western Europe and the Americas";

}  // namespace firn::transfer
