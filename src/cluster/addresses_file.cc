// SPDX-License-Identifier: Apache-2.0
#include "cluster/addresses_file.h"

#include <optional>
#include <string_view>

#include "cluster/membership/join_file.h"
#include "cluster/membership/name_value_lines.h"
#include "env/posix_file_system.h"

namespace firn::cluster {

namespace {

constexpr std::string_view kAddressesFileName = "ADDRESSES";
// Releases up to 0.6.0 ignore this line, and drop it when they start.
constexpr std::string_view kStrangersLine = "strangers refused\n";

}  // namespace

Result<ServerAddresses> FormerAddresses(const std::string& directory) {
  const auto text = ReadWholeFile(*PosixFileSystem(), JoinPath(directory, kAddressesFileName));
  auto values = ParseNameValueLines(text ? *text : "");
  ServerAddresses former{values["client"], values["peer"], values["http"], values["etcd"]};
  if (former.client.empty()) {
    // MembershipRunner::Open reports a damaged file, if the node needs it.
    if (const auto attempt =
            ReadJoinFile(*PosixFileSystem(), directory).value_or(std::optional<JoinAttempt>())) {
      former.client = attempt->client_address;
      former.peer = attempt->peer_address;
    }
  }
  return former;
}

Result<void> WriteAddressesFile(const std::string& directory, const ServerAddresses& addresses) {
  const std::string path = JoinPath(directory, kAddressesFileName);
  const std::string lines = "client " + addresses.client + "\npeer " + addresses.peer + "\nhttp " +
                            addresses.http + "\netcd " + addresses.etcd + "\n";
  const std::string text = lines + std::string(kStrangersLine);
  // A restart on a full disk must need no space for this.
  const std::string stored = ReadWholeFile(*PosixFileSystem(), path).value_or(std::string());
  const Result<void> written = stored == text ? Result<void>() : ReplaceFile(path, text);
  return stored == lines ? Result<void>() : written;
}

bool HasServedStrangers(const std::string& directory) {
  const auto text = ReadWholeFile(*PosixFileSystem(), JoinPath(directory, kAddressesFileName));
  return text && text->starts_with("client ") && !text->contains(kStrangersLine);
}

}  // namespace firn::cluster
