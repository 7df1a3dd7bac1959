// SPDX-License-Identifier: Apache-2.0
//
// The files of the live page, and the page of `firn levels`, which shares their picture of the
// levels. They are compiled into the program.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace firn::server {

struct PageFile {
  std::string_view type;  // For Content-Type.
  std::string_view text;
};

// `name` is that of a file in this folder, such as "live.html".
std::optional<PageFile> FindPageFile(std::string_view name);

// Returns a page that needs no other file. `steps` is the JSON array of `firn levels DIR --json`.
std::string LevelsPage(std::string_view steps);
// How that page begins in every release.
std::string_view LevelsPageStart();

}  // namespace firn::server
