// SPDX-License-Identifier: Apache-2.0
//
// The formats of `firn load` and `firn dump`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace firn::transfer {

enum class FileFormat : std::uint8_t { kJsonLines, kCsv, kTsv };

// For a value of --format, or an extension without its dot.
std::optional<FileFormat> FormatNamed(std::string_view name);
// In lower case and without the dot. Empty if there is none.
std::string ExtensionOf(std::string_view path);
// The extension before any .gz or .zst.
std::string FormatNameOfPath(std::string_view path);

}  // namespace firn::transfer
