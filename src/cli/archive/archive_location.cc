// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/archive_location.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "archive/encryption/encrypted_store.h"
#include "archive/s3/store_url.h"
#include "base/check.h"
#include "base/text/ascii.h"
#include "cli/common/path_kind.h"
#include "firn/s3.h"

namespace firn::cli {

bool IsStoreUrl(std::string_view argument) {
  const Result<s3::StoreUrl> url = s3::ParseStoreUrl(argument);
  const std::string* path = url ? std::get_if<std::string>(&*url) : nullptr;
  return !text::Trim(argument).empty() && (path == nullptr || *path != argument);
}

SplitUrl SplitStoreUrl(std::string_view url) {
  const Result<s3::StoreUrl> parsed = s3::ParseStoreUrl(url);
  if (!parsed) {
    return {.parent = std::string(url), .name = ""};
  }
  const auto* bucket = std::get_if<s3::BucketUrl>(&*parsed);
  std::string path = bucket != nullptr ? bucket->Describe() : std::get<std::string>(*parsed);
  if (bucket != nullptr && bucket->prefix.empty()) {
    return {.parent = std::string(url), .name = ""};
  }
  path.resize(text::TrimRight(path, "/").size());
  const std::size_t slash = path.rfind('/');
  if (slash == std::string::npos) {
    return {.parent = ".", .name = path};
  }
  const std::size_t query = bucket != nullptr ? std::min(url.find('?'), url.size()) : url.size();
  return {
      .parent = path.substr(0, std::max<std::size_t>(slash, 1)) + std::string(url.substr(query)),
      .name = path.substr(slash + 1)};
}

Result<BackupPlace> OpenBackupPlace(std::string_view url) {
  FIRN_TRY(RejectCluster(std::string(url)));
  SplitUrl split = SplitStoreUrl(url);
  FIRN_TRY_ASSIGN(auto store, OpenObjectStore(split.parent));
  if (split.name.empty() || url.substr(0, url.find('?')).ends_with('/')) {
    return Error{ErrorCode::kInvalidArgument,
                 "the URL must end with the backup's name, as in s3://BUCKET/monday.firn"};
  }
  return BackupPlace{.store = std::move(store), .name = std::move(split.name)};
}

Result<std::vector<FoundArchive>> FindArchives(const std::string& url, const std::string& from,
                                               const encryption::OptionalKey& key) {
  FIRN_TRY(RejectCluster(url));
  if (const SplitUrl split = SplitStoreUrl(url); from.empty() && MemberFolder::Parse(split.name)) {
    return FindArchives(split.parent, split.name, key);
  }
  FIRN_TRY_ASSIGN(const std::shared_ptr<ObjectStore> store, OpenObjectStore(url));
  FIRN_TRY_ASSIGN(std::vector<FoundArchive> found, FindArchivesIn(store, url, from));
  for (FoundArchive& archive : found) {
    archive.store = encryption::WithKey(archive.store, key);
  }
  return found;
}

}  // namespace firn::cli
