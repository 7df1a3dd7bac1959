// SPDX-License-Identifier: Apache-2.0
#include "archive/identity/home.h"

#include <sys/stat.h>

#include <filesystem>
#include <string_view>
#include <system_error>

#include "archive/format/frames.h"
#include "archive/format/local_record.h"
#include "archive/identity/note_file.h"
#include "base/hash.h"
#include "base/text/hex.h"
#include "db/directory/directory.h"
#include "db/tree/event_log.h"

namespace firn {
namespace {

constexpr std::string_view kHomeMagic = "frnarchh";

// Without the mount, several components may be missing, and CanonicalPath allows only one.
std::string CanonicalUrl(FileSystem& files, const std::string& url) {
  if (!url.starts_with('/')) {
    return url;
  }
  std::filesystem::path resolved;
  for (const std::filesystem::path& component : std::filesystem::path(url)) {
    resolved = files.CanonicalPath((resolved / component).string());
  }
  return resolved.string();
}

std::uint64_t InodeOfDirectory(const std::string& directory) {
  struct stat status{};
  return ::stat(directory.c_str(), &status) == 0 ? status.st_ino : 0;
}

// A copy that consists of hard links shares the lock of its original, and holds it itself.
bool IsOpenBeside(FileSystem& files, const std::string& own, const std::string& other) {
  const std::string lock = JoinPath(other, kLockFileName);
  std::error_code ignored;
  return files.IsLocked(lock).value_or(false) &&
         !std::filesystem::equivalent(lock, JoinPath(own, kLockFileName), ignored);
}

// Each archive has its own note, so that a copy remains one after it has used another archive.
std::string HomeNameOf(const std::string& url) {
  return "ARCHIVE-HOME-" + text::HexNumber(Hash64(url), 16);
}

// A bind mount shows one directory under two canonical paths.
bool IsSameDirectory(FileSystem& files, const std::string& own, const std::string& other) {
  constexpr std::string_view kProbeName = "ARCHIVE-PROBE";
  const auto probe = files.Lock(JoinPath(own, kProbeName));
  const bool is_same = files.IsLocked(JoinPath(other, kProbeName)).value_or(false);
  static_cast<void>(files.Delete(JoinPath(own, kProbeName)));
  return !probe || is_same;
}

bool ArchivesTo(FileSystem& files, const std::string& directory, const std::string& url) {
  // A running writer may delete a record between its listing and its read.
  for (int attempt = 0; attempt < 3; ++attempt) {
    if (const auto record = ReadLocalRecord(files, directory)) {
      return *record && CanonicalUrl(files, (*record)->url) == CanonicalUrl(files, url);
    }
  }
  return false;
}

}  // namespace

Home ReadHome(FileSystem& files, const std::string& directory, const std::string& url) {
  const Result<DecodedObject> note = DecodeObject(
      kHomeMagic,
      ReadWholeFile(files, JoinPath(directory, HomeNameOf(CanonicalUrl(files, url)))).value_or(""));
  if (!note) {
    return {};
  }
  Decoder in(note->content);
  Home home{.directory = std::string(in.String())};
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    home.mount.push_back(in.Varint());
  }
  home.inode = in.Varint();
  return in.ok() ? home : Home{};
}

Result<void> UpdateHome(FileSystem& files, const std::string& directory, const std::string& url) {
  const MountMark mount = MarkMount(url);
  if (const Home noted = ReadHome(files, directory, url);
      noted.directory == directory && noted.mount == mount &&
      noted.inode == InodeOfDirectory(directory)) {
    return {};
  }
  std::string note;
  PutString(note, directory);
  PutVarint(note, mount.size());
  for (const std::uint64_t inode : mount) {
    PutVarint(note, inode);
  }
  PutVarint(note, InodeOfDirectory(directory));
  return WriteNoteFile(files, directory, HomeNameOf(CanonicalUrl(files, url)),
                       EncodeObject(kHomeMagic, note));
}

std::optional<OriginalDirectory> FindOriginal(FileSystem& files, const std::string& directory,
                                              const std::string& url) {
  const std::string home = ReadHome(files, directory, url).directory;
  if (home.empty() || home == directory || !ArchivesTo(files, home, url) ||
      IsSameDirectory(files, directory, home)) {
    return std::nullopt;
  }
  return OriginalDirectory{home, IsOpenBeside(files, directory, home)};
}

std::string CopyWarning(FileSystem& files, const std::string& directory, const std::string& url) {
  const Home home = ReadHome(files, directory, url);
  const bool has_other_inode = home.inode != 0 && home.inode != InodeOfDirectory(directory);
  if (!has_other_inode && !FindOriginal(files, directory, url)) {
    return {};
  }
  return std::string(kWarningPrefix) + directory + " seems to be a copy" +
         (home.directory == directory ? "" : " of " + home.directory) +
         ", and is now the writer of " + url +
         ". If the original is still in use, close the copy and give it a prefix of its own. If "
         "the original is then refused, open it once with the option archive_take_over";
}

}  // namespace firn
