// SPDX-License-Identifier: Apache-2.0
//
// Reads a file or standard input, whole or by lines.
#pragma once

#include <cstddef>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::cli {

// The largest input that fits in one request, allowing for framing.
inline constexpr std::size_t kInputBytesMax = std::size_t{128} << 20;

// Reads the bytes of a whole file, or of `standard_input` if the path is empty or "-". Fails with
// kNotFound, kIo, or kInvalidArgument above kInputBytesMax.
Result<std::string> ReadInput(const std::string& path, std::FILE* standard_input);

// Streams the lines of a text that a person has saved or types. If a byte order mark names another
// encoding than UTF-8, the whole input is read and decoded first. Not thread-safe.
class InputLines {
 public:
  // Interprets `path` like ReadInput.
  static Result<InputLines> Open(const std::string& path, std::FILE* standard_input);

  // Returns the next line without its newline, or nullopt at the end. Drops byte order marks at the
  // start of a line, where concatenated files have them. Fails with kIo, or kInvalidArgument if the
  // line is too long or the text cannot be decoded.
  Result<std::optional<std::string>> Next();
  // Whether that line has no end and came through a pipe, whose writer may have failed within it.
  bool may_be_truncated() const { return may_be_truncated_; }

 private:
  using File = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;
  InputLines(std::string name, File file) : name_(std::move(name)), file_(std::move(file)) {}

  // These include the newline, so they are empty only at the end.
  Result<std::string> ReadLine();
  Result<std::string> ReadDecodedLine();

  std::string name_;
  File file_;
  bool is_at_start_ = true;
  bool may_be_truncated_ = false;
  std::optional<std::string> decoded_;  // The whole text, if it needed a conversion.
  std::size_t decoded_offset_ = 0;
};

}  // namespace firn::cli
