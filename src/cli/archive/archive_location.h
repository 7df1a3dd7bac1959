// SPDX-License-Identifier: Apache-2.0
//
// The URLs of archives and backups on the command line.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "archive/encryption/key.h"
#include "firn/result.h"
#include "replica/backup/stored_backup.h"
#include "replica/restore/archive_catalog.h"

namespace firn::cli {

// Whether the argument is meant as a URL, even a mistyped one, and not as a path.
bool IsStoreUrl(std::string_view argument);

// "s3://bucket/a/b?region=x" has the parent "s3://bucket/a?region=x" and the name "b". A whole
// bucket has no name.
struct SplitUrl {
  std::string parent;
  std::string name;
};
SplitUrl SplitStoreUrl(std::string_view url);

// Makes no request. kInvalidArgument.
Result<BackupPlace> OpenBackupPlace(std::string_view url);

// Like FindArchivesIn. A URL that ends with a member's folder selects that member. With a key, the
// stores decrypt.
Result<std::vector<FoundArchive>> FindArchives(const std::string& url, const std::string& from = "",
                                               const encryption::OptionalKey& key = {});

}  // namespace firn::cli
