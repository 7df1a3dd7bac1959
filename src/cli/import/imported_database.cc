// SPDX-License-Identifier: Apache-2.0
#include "cli/import/imported_database.h"

#include "base/check.h"
#include "cli/common/file_owner.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "db/version/superblock.h"
#include "env/posix_file_system.h"

namespace firn::cli {

Result<void> CreateFilledDatabase(const std::string& path, const std::string& source,
                                  const std::function<Result<void>(Database&)>& fill) {
  FIRN_TRY(RequireTarget(path));
  const std::string resolved = ResolvePath(path).string();
  const auto owner = IntendedOwner(resolved, source);
  Result<void> filled;
  {
    FIRN_TRY_ASSIGN(Database database, Database::Open(path, {.error_if_exists = true}));
    filled = fill(database);
  }
  if (!filled) {
    static_cast<void>(Database::Destroy(path).has_value());
    return filled;
  }
  return TransferOwnership(resolved, owner);
}

Result<std::string> PrepareStaging(const std::string& path) {
  const std::string staging = path + ".importing";
  FIRN_TRY_ASSIGN(const PathKind leftover, RecognizePath(staging));
  if (leftover == PathKind::kDatabase) {
    FIRN_TRY(PosixFileSystem()->OpenSlotted(JoinPath(staging, kSuperFileName)));  // For Destroy.
    FIRN_TRY(Database::Destroy(staging));
  }
  return staging;
}

}  // namespace firn::cli
