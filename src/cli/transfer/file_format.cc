// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/file_format.h"

#include "base/text/ascii.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

std::optional<FileFormat> FormatNamed(std::string_view name) {
  if (name == "jsonl" || name == "ndjson" || name == "json") {
    return FileFormat::kJsonLines;
  }
  if (name == "tsv" || name == "tab") {
    return FileFormat::kTsv;
  }
  return name == "csv" ? std::optional(FileFormat::kCsv) : std::nullopt;
}

std::string ExtensionOf(std::string_view path) {
  const std::size_t dot = path.find_last_of("./");
  return dot == std::string_view::npos || path[dot] == '/' ? ""
                                                           : text::LowerCase(path.substr(dot + 1));
}

std::string FormatNameOfPath(std::string_view path) {
  if (const std::string extension = ExtensionOf(path); extension == "gz" || extension == "zst") {
    path.remove_suffix(extension.size() + 1);
  }
  return ExtensionOf(path);
}

}  // namespace firn::transfer
