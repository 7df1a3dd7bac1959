// SPDX-License-Identifier: Apache-2.0
#include "replica/types/member_addresses.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string_view>
#include <utility>

namespace firn {

namespace {

constexpr std::size_t kUrlBytesMax = 1'024;  // For all URLs of a member.

bool IsHostAndPort(std::string_view address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string_view::npos || colon == 0) {
    return false;
  }
  const std::string_view host = address.substr(0, colon);
  const bool is_ipv6 = host.size() > 2 && host.starts_with('[') && host.ends_with(']');
  const char* const end = address.data() + address.size();
  std::uint16_t port = 0;
  const auto parsed = std::from_chars(address.data() + colon + 1, end, port);
  return parsed.ec == std::errc() && parsed.ptr == end &&
         host.find_first_of(is_ipv6 ? "/?#@=" : "/?#@=:[]") == std::string_view::npos &&
         std::ranges::all_of(host, [](char c) { return c > ' ' && c <= '~'; });
}

// Returns "" if the URL is invalid.
std::string AddressOfUrl(const std::string& url) {
  const std::string scheme = url.substr(0, url.find(":/"));
  const bool has_authority = url.starts_with(scheme + "://");
  const std::string rest =
      url.substr(std::min(url.size(), scheme.size() + (has_authority ? 3 : 1)));
  if (scheme == "unix" || scheme == "unixs") {
    const bool is_printable = std::ranges::all_of(rest, [](char c) { return c > ' ' && c <= '~'; });
    return is_printable && !rest.empty() ? "unix://" + rest : "";
  }
  return has_authority && (scheme == "http" || scheme == "https") && IsHostAndPort(rest) ? rest
                                                                                         : "";
}

}  // namespace

std::vector<std::string> SplitAddresses(const std::string& list) {
  std::vector<std::string> addresses;
  std::string address;
  for (const char c : list + ",") {
    if (c != ',') {
      address += c == ' ' || c == '\t' ? "" : std::string(1, c);
    } else if (!address.empty()) {
      addresses.push_back(std::exchange(address, {}));
    }
  }
  return addresses;
}

std::vector<std::string> AddressesOfUrls(const std::string& urls) {
  std::vector<std::string> addresses = SplitAddresses(urls);
  for (std::string& url : addresses) {
    url = AddressOfUrl(url);
    if (urls.size() > kUrlBytesMax || url.empty()) {
      return {};
    }
  }
  return addresses;
}

bool IsAtAnyOf(const Member& member, const std::string& urls) {
  std::vector<std::string> own = AddressesOfUrls(member.peer_urls);
  own.push_back(member.peer_address);
  return std::ranges::find_first_of(own, AddressesOfUrls(urls)) != own.end();
}

NodeId MemberAt(const std::map<NodeId, Member>& members, const Member& newcomer) {
  const auto occupant = std::ranges::find_if(members, [&](const auto& entry) {
    return entry.second.peer_address == newcomer.peer_address &&
           entry.second.directory != newcomer.directory;
  });
  return occupant == members.end() ? NodeId{} : occupant->first;
}

}  // namespace firn
