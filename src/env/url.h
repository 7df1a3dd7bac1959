// SPDX-License-Identifier: Apache-2.0
//
// Tells a URL from a path, for every argument that names a database, a backup or an archive.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

struct UrlParts {
  std::string scheme;     // In lower case.
  std::string_view rest;  // What follows "://".
};

// Returns nullopt for a path, such as "a:b" or "./a://b". Ignores surrounding white space.
std::optional<UrlParts> SplitAtScheme(std::string_view location);

// Whether the text starts with firn://, firns:// or firn+unix://.
bool HasClusterScheme(std::string_view text);

// Returns kInvalidArgument for a URL, and for a new path with a URL's parameter. The error quotes
// only the scheme or the parameter's name, because the rest may hold a secret.
Result<void> RequireLocalPath(FileSystem& files, const std::string& location);

}  // namespace firn
