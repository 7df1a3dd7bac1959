// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/key_rotation.h"

#include <cstdio>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

#include "archive/encryption/encrypted_stream.h"
#include "archive/encryption/key_objects.h"
#include "base/check.h"
#include "cli/archive/archive_location.h"
#include "cli/archive/key_flag.h"
#include "cli/archive/moment_flags.h"
#include "cli/common/command_output.h"
#include "cli/common/paths.h"
#include "env/posix_file_system.h"
#include "replica/restore/archive_catalog.h"

namespace firn::cli {
namespace {

using encryption::kStreamHeadBytes;

struct Rotation {
  void PrintDone(const std::string& name) const {
    std::printf("%s: %s key %s opens it\n", name.c_str(), old == OldKey::kKeep ? "also" : "only",
                encryption::KeyIdText(to.id).c_str());
  }

  Result<std::string> NewHead(const std::string& name, std::string_view head) const {
    if (old == OldKey::kKeep) {
      return Error{ErrorCode::kInvalidArgument, "a backup has one key: omit --keep-old-key"};
    }
    Result<std::string> rotated = encryption::RotateStreamHead(head, from, to);
    if (!rotated) {
      return Error{rotated.error().code, name + ": " + rotated.error().context};
    }
    return rotated;
  }

  encryption::Key from;
  encryption::Key to;
  OldKey old;
};

// Revokes only once all members have the new key, so that one key always opens them all.
Result<void> RotateArchives(const std::vector<FoundArchive>& archives, const Rotation& rotation) {
  for (const FoundArchive& archive : archives) {
    const Result<void> granted =
        RotateKeyObjects(*archive.store, rotation.from, rotation.to, OldKey::kKeep);
    if (!granted) {
      return Error{granted.error().code,
                   granted.error().context + "; nothing was revoked" +
                       (archives.size() > 1 ? ", and --from selects one cluster or member" : "")};
    }
  }
  for (const FoundArchive& archive : archives) {
    FIRN_TRY(RotateKeyObjects(*archive.store, rotation.from, rotation.to, rotation.old));
    rotation.PrintDone(archive.store->Url());
  }
  if (rotation.old == OldKey::kKeep) {
    std::fputs(
        "firn archive rotate-key: the old key works until a writer starts with the new one; to "
        "roll back after that, repeat this command with the keys swapped\n",
        stderr);
  }
  return {};
}

// Copies the file, because a torn write in place would lose its key.
Result<void> RotateBackupFile(const std::string& name, const Rotation& rotation) {
  const std::string path = ResolvePath(name).string();
  FIRN_TRY_ASSIGN(const auto file, PosixFileSystem()->OpenReadable(path));
  std::string buffer(std::size_t{1} << 20, '\0');
  FIRN_TRY_ASSIGN(std::size_t count, file->Read(0, {buffer.data(), kStreamHeadBytes}));
  FIRN_TRY_ASSIGN(const std::string head, rotation.NewHead(name, {buffer.data(), count}));
  const OutputOptions options{.may_replace = true, .creation = {.is_rewrite = true}};
  FIRN_TRY_ASSIGN(CommandOutput copy, CommandOutput::Open(path, options));
  FIRN_TRY(copy.Append(head));
  for (std::uint64_t offset = count; count > 0; offset += count) {
    FIRN_TRY_ASSIGN(count, file->Read(offset, buffer));
    FIRN_TRY(copy.Append({buffer.data(), count}));
  }
  FIRN_TRY(copy.Finish());
  rotation.PrintDone(name);
  return {};
}

Result<void> RotateStoredBackup(const BackupPlace& place, std::string_view start,
                                const Rotation& rotation) {
  FIRN_TRY_ASSIGN(const std::string head,
                  rotation.NewHead(place.Url(), start.substr(0, kStreamHeadBytes)));
  if (start.size() > kStreamHeadBytes) {
    return Error{ErrorCode::kInvalidArgument,
                 place.Url() + " is a whole backup file: rotate a local copy, and upload that"};
  }
  FIRN_TRY(ReplaceFirstPiece(place, head));
  rotation.PrintDone(place.Url());
  return {};
}

Result<void> RotateSource(const std::string& source, const std::string& from,
                          const Rotation& rotation) {
  FIRN_TRY(RequireAnotherKey(rotation.from, rotation.to));
  if (std::error_code ignored; std::filesystem::is_regular_file(source, ignored)) {
    return RotateBackupFile(source, rotation);
  }
  const Result<std::vector<FoundArchive>> archives = FindArchives(source, from);
  if (archives) {
    return RotateArchives(*archives, rotation);
  }
  const Result<BackupPlace> place = OpenBackupPlace(source);
  if (!place) {
    return archives.error();
  }
  const Result<std::string> start = ReadFirstPiece(*place, kStreamHeadBytes + 1);
  if (!start) {
    // A failure of either request says more than the absence that the other has found.
    const bool has_only_get_failed =
        archives.error().code == ErrorCode::kNotFound && start.error().code != ErrorCode::kNotFound;
    return has_only_get_failed ? start.error() : archives.error();
  }
  return RotateStoredBackup(*place, *start, rotation);
}

}  // namespace

void AddRotateKeyCommand(const Command& archive) {
  const Command command =
      archive.Add("rotate-key", "Change the key of an archive or a backup", R"(Examples:
  firn archive rotate-key s3://bucket/firn --archive-key-file old.key --new-key-file new.key

Uploads no data, and can be repeated. For a running cluster, run it with --keep-old-key, restart
the nodes with the new key, and run it again without that flag. If nothing is running,
one run without the flag is enough. The old key works until a writer starts with the new one. To
roll back after that, repeat the command with the keys swapped.

The command needs to put and delete objects. Run one rotation at a time; if two have overlapped,
let each run to its end. Old objects are not encrypted again, so anyone who has the old key and an
earlier copy of the folder FIRN-KEYS/, as a versioned bucket keeps it, can still read them.

Exit codes: 0 success, 1 failure, 2 usage error.)");
  const auto& source = command.Required("URL", "Archive or backup: a URL or a path");
  const KeyFlag old_key(command);
  const auto& new_path = command.Required("--new-key-file", "The key that replaces it");
  const bool& keeps_old =
      command.Flag("--keep-old-key", "Keep the old key until a writer starts with the new one");
  const auto& from = FromOption(command);
  command.Run([&, old_key]() -> Result<int> {
    FIRN_TRY_ASSIGN(const encryption::OptionalKey current, old_key.Read());
    if (!current) {
      std::fputs("firn archive rotate-key: specify the current key with --archive-key-file\n",
                 stderr);
      return kUsage;
    }
    FIRN_TRY_ASSIGN(const encryption::Key next, encryption::Key::Read(new_path));
    FIRN_TRY(
        RotateSource(source, from, {*current, next, keeps_old ? OldKey::kKeep : OldKey::kRevoke}));
    return kOk;
  });
}

}  // namespace firn::cli
