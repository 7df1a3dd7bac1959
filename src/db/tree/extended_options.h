// SPDX-License-Identifier: Apache-2.0
//
// The options that are in no public struct. Programs never see this layout, so every new option
// goes here (docs/internals/options.md). The engine has them in its Environment.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

namespace firn {

struct ExtendedOptions {
  // How often a reader looks for new writes, up to an hour. At 0, only CatchUp advances it. If
  // unset, 2 ms for a directory and a second for an archive.
  std::optional<std::chrono::milliseconds> poll_interval{};

  // Where the reader of an archive keeps what it downloads. If empty, it keeps that in memory.
  std::string cache_directory{};

  // Size of the cache of an archive's reader, at least 1 MiB.
  std::uint64_t cache_bytes = std::uint64_t{64} << 20;

  // Makes the directory's state the archive's newest, even if the archive has later writes. Only a
  // restore of an earlier time then has those writes, until the retention ends. Set it for one open
  // only.
  bool archive_take_over = false;
};

}  // namespace firn
