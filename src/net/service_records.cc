// SPDX-License-Identifier: Apache-2.0
#include "net/service_records.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/text/ascii.h"

namespace firn::net {

namespace {

// A record has a priority, a weight, a port and a target.
constexpr int kSrvPortOffset = 4;
constexpr int kSrvTargetOffset = 6;

// Returns false if the response is malformed.
bool ReadTargets(const std::vector<unsigned char>& response, std::vector<NetworkAddress>& targets) {
  ns_msg message{};
  if (::ns_initparse(response.data(), static_cast<int>(response.size()), &message) != 0) {
    return false;
  }
  for (int i = 0; i < ns_msg_count(message, ns_s_an); ++i) {
    ns_rr record{};
    if (::ns_parserr(&message, ns_s_an, i, &record) != 0) {
      return false;
    }
    if (record.type != ns_t_srv) {  // An alias may precede the records.
      continue;
    }
    std::array<char, NS_MAXDNAME> target{};
    if (record.rdlength <= kSrvTargetOffset ||
        ::dn_expand(ns_msg_base(message), ns_msg_end(message), record.rdata + kSrvTargetOffset,
                    target.data(), NS_MAXDNAME) < 0) {
      return false;
    }
    const std::string host = text::LowerCase(target.data());
    if (!host.empty()) {  // The target "." means that there is no such service.
      targets.push_back(
          {host, static_cast<std::uint16_t>(::ns_get16(record.rdata + kSrvPortOffset))});
    }
  }
  return true;
}

}  // namespace

Result<std::vector<NetworkAddress>> LookUpService(const std::string& name) {
  std::vector<unsigned char> response(NS_MAXMSG);
  const int size = ::res_search(name.c_str(), ns_c_in, ns_t_srv, response.data(), NS_MAXMSG);
  if (size < 0 && h_errno != HOST_NOT_FOUND && h_errno != NO_DATA) {
    return Error{ErrorCode::kIo, "look up " + name + ": the name server failed or did not answer"};
  }
  response.resize(static_cast<std::size_t>(std::clamp(size, 0, NS_MAXMSG)));
  std::vector<NetworkAddress> targets;
  if (size >= 0 && !ReadTargets(response, targets)) {
    return Error{ErrorCode::kIo, "look up " + name + ": the name server's answer is malformed"};
  }
  for (const NetworkAddress& target : targets) {  // dn_expand has escaped what is not printable.
    if (target.host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") !=
        std::string::npos) {
      return Error{ErrorCode::kIo,
                   "look up " + name + ": '" + target.host + "' is not a host name"};
    }
  }
  if (targets.empty()) {
    return Error{ErrorCode::kNotFound, name + " has no SRV records"};
  }
  return targets;
}

}  // namespace firn::net
