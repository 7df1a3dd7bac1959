// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/calls.h"

#include "replica/types/member_addresses.h"

namespace firn::cluster {

std::vector<std::string> PeerAddressesOf(const Member& member) {
  std::vector<std::string> addresses = AddressesOfUrls(member.peer_urls);
  if (!member.peer_address.empty()) {
    std::erase(addresses, member.peer_address);
    addresses.insert(addresses.begin(), member.peer_address);
  }
  return addresses;
}

Call ProbeOf(const MemberStatus& member, bool uses_peer_urls) {
  return uses_peer_urls || !member.member.peer_urls.empty()
             ? Call{Port::kPeer, PeerAddressesOf(member.member), member.id}
             : Call{Port::kClient, SplitAddresses(member.member.client_address)};
}

}  // namespace firn::cluster
