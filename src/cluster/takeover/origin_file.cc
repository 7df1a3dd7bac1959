// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/origin_file.h"

#include <sstream>
#include <string_view>

#include "base/check.h"
#include "base/crc.h"
#include "env/posix_file_system.h"
#include "replica/node/node_directory.h"
#include "replica/types/identity.h"

namespace firn::cluster {

namespace {

Result<Origin> ReadOriginAt(FileSystem& files, const std::string& path) {
  FIRN_TRY_ASSIGN(const std::string text, ReadWholeFile(files, path));
  std::istringstream words(text);
  Origin origin;
  EtcdPosition& founder = origin.founder;
  std::string name;
  words >> name >> origin.fingerprint >> name >> std::hex >> founder.cluster >> std::dec >> name >>
      founder.applied >> name >> founder.revision;
  origin.has_checksum = static_cast<bool>(words >> name);
  if (Encode(origin) != text) {
    return Error{ErrorCode::kCorruption, path + " is damaged"};
  }
  return origin;
}

}  // namespace

std::string Encode(const Origin& origin) {
  const EtcdPosition& founder = origin.founder;
  const std::string lines =
      "database " + origin.fingerprint + "\ncluster " + FormatId(founder.cluster) + "\napplied " +
      std::to_string(founder.applied) + "\nrevision " + std::to_string(founder.revision) + "\n";
  return lines + (origin.has_checksum ? "checksum " + std::to_string(Crc32c(lines)) + "\n" : "");
}

Result<Origin> ReadOrigin(FileSystem& files, const std::string& node_directory) {
  const Result<Origin> first = ReadOriginAt(files, JoinPath(node_directory, kOriginFileName));
  const Result<Origin> copy = ReadOriginAt(files, JoinPath(node_directory, kOriginCopyFileName));
  const bool prefers_copy =
      first ? copy && !first->has_checksum : copy || first.error().code == ErrorCode::kNotFound;
  return prefers_copy ? copy : first;
}

Result<bool> WriteOrigin(const std::string& node_directory, const Origin& origin) {
  const std::string text = Encode(origin);
  bool has_written = false;
  for (const std::string_view name : {kOriginFileName, kOriginCopyFileName}) {
    const std::string path = JoinPath(node_directory, name);
    if (ReadWholeFile(*PosixFileSystem(), path).value_or(std::string()) != text) {
      FIRN_TRY(ReplaceFile(path, text));
      has_written = true;
    }
  }
  return has_written;
}

}  // namespace firn::cluster
