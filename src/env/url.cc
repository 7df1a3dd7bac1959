// SPDX-License-Identifier: Apache-2.0
#include "env/url.h"

#include <cstddef>

#include "base/text/ascii.h"

namespace firn {
namespace {

bool IsClusterScheme(std::string_view scheme) {
  return scheme == "firn" || scheme == "firns" || scheme == "firn+unix";
}

// Detects a cluster's URL with a damaged "://". Path libraries reduce it to ":/".
bool IsMistypedUrl(FileSystem& files, const std::string& location) {
  const std::string lower = text::LowerCase(text::Trim(location, " \t\r\n'\""));
  const std::string scheme = lower.substr(0, lower.find_first_of(":/"));
  if (!IsClusterScheme(scheme)) {
    return false;
  }
  const std::string_view rest = std::string_view(lower).substr(scheme.size());
  const bool has_secret = rest.find('@', rest.find(':', 1)) != std::string_view::npos ||
                          rest.find("token=", rest.find('?')) != std::string_view::npos;
  const bool has_slashes = rest.starts_with(":/") || rest.starts_with("//");
  if (has_secret && (has_slashes || rest.starts_with(':'))) {
    return !files.List(location);
  }
  // "firn//db" is a plausible path if the directory "firn" exists.
  return (has_secret || has_slashes) && !files.List(location.substr(0, location.find('/')));
}

// Returns the name of a URL's parameter that follows a path, as in "shop.db?mirror=1s", or "". The
// text is part of the path instead if a file or directory of that name exists.
std::string ParameterAfterPath(FileSystem& files, const std::string& path) {
  for (std::size_t at = path.find('?'); at != std::string::npos; at = path.find('?', at + 1)) {
    const std::size_t end =
        path.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-", at + 1);
    if (end == std::string::npos || end == at + 1 || path[end] != '=') {
      continue;
    }
    if (const auto names = files.List(path.substr(0, path.find('/', end)));
        !names && names.error().code == ErrorCode::kNotFound) {
      return path.substr(at + 1, end - at - 1);
    }
  }
  return "";
}

}  // namespace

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

bool HasClusterScheme(std::string_view text) {
  const std::optional<UrlParts> url = SplitAtScheme(text);
  return url && IsClusterScheme(url->scheme);
}

Result<void> RequireLocalPath(FileSystem& files, const std::string& location) {
  const std::optional<UrlParts> url = SplitAtScheme(location);
  if (!url && IsMistypedUrl(files, location)) {
    return Error{
        ErrorCode::kInvalidArgument,
        "expected a path, not a URL with a mistyped \"://\": pass a cluster's URL as a string that "
        "starts with firn://, firns:// or firn+unix://, or put ./ before a directory"};
  }
  if (!url) {
    if (const std::string name = ParameterAfterPath(files, location); !name.empty()) {
      return Error{ErrorCode::kInvalidArgument,
                   "?" + name +
                       "=...: a path takes no parameters, only a URL does: remove them, or " +
                       "create the directory first if they are part of its name"};
    }
    return {};
  }
  if (const auto names = files.List(location); names && !names->empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 url->scheme + "://...: is both a URL and an existing local directory: put ./ " +
                     "before the location to use the directory, or move that directory away"};
  }
  const char* const advice = url->scheme == "file" ? "leave out file://"
                             : url->scheme == "s3"
                                 ? "name a local directory, and pass a bucket as the archive"
                                 : "name a local directory, or reach a server through a client";
  return Error{ErrorCode::kInvalidArgument,
               url->scheme + "://...: expected a path, not a URL: " + advice};
}

}  // namespace firn
