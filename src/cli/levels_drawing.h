// SPDX-License-Identifier: Apache-2.0
//
// Renders a database's levels from its manifest, as text or as an HTML page that animates their
// history. The database may be in use.
#pragma once

#include <string>
#include <string_view>

#include "cli/client_verbs.h"

namespace firn::cli {

struct LevelsArguments {
  std::string directory;  // If empty, a node is queried instead.
  std::string page;       // HTML file to write. If empty, text is printed.
};

int DrawLevels(const Dialogue& dialogue, const LevelsArguments& arguments);

// Returns the HTML page with the JSON `steps` embedded.
std::string LevelsPage(const std::string& steps);

}  // namespace firn::cli
