// SPDX-License-Identifier: Apache-2.0
#include "env/url.h"

#include <cstddef>

#include "base/text/ascii.h"

namespace firn {

std::optional<UrlParts> SplitAtScheme(std::string_view location) {
  constexpr std::string_view kAfterScheme = "://";
  location = text::Trim(location);
  const std::size_t end = location.find_first_of(":/");
  if (end == std::string_view::npos || !location.substr(end).starts_with(kAfterScheme)) {
    return std::nullopt;
  }
  return UrlParts{.scheme = text::LowerCase(location.substr(0, end)),
                  .rest = location.substr(end + kAfterScheme.size())};
}

Result<void> RequireLocalPath(FileSystem& files, const std::string& location) {
  const std::optional<UrlParts> url = SplitAtScheme(location);
  if (!url) {
    return {};
  }
  if (const auto names = files.List(location); names && !names->empty()) {
    return {};
  }
  const char* const advice = url->scheme == "file" ? "leave out file://"
                             : url->scheme == "s3"
                                 ? "name a local directory, and pass a bucket as the archive"
                                 : "name a local directory, or reach a server through a client";
  return Error{ErrorCode::kInvalidArgument,
               url->scheme + "://...: expected a path, not a URL: " + advice};
}

}  // namespace firn
