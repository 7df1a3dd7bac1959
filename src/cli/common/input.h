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

// Reads the whole file, or `standard_input` if the path is empty or "-". Fails with kNotFound, kIo,
// or kInvalidArgument above kInputBytesMax.
Result<std::string> ReadInput(const std::string& path, std::FILE* standard_input);

// Streams lines of arbitrary bytes. Not thread-safe.
class InputLines {
 public:
  // Interprets `path` like ReadInput.
  static Result<InputLines> Open(const std::string& path, std::FILE* standard_input);

  // Returns the next line without its newline, or nullopt at the end. Fails with kIo, or
  // kInvalidArgument if the line is too long.
  Result<std::optional<std::string>> Next();

 private:
  using File = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;
  InputLines(std::string name, File file) : name_(std::move(name)), file_(std::move(file)) {}

  std::string name_;
  File file_;
};

// Removes a byte order mark and a final CR, which some editors and shells add. Concatenated files
// have marks on later lines too. Rejects UTF-16.
Result<std::string_view> StripSavedLine(std::string_view line);

}  // namespace firn::cli
