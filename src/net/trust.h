// SPDX-License-Identifier: Apache-2.0
//
// What a connection proves about its caller, apart from tokens and user names.
#pragma once

#include <cstdint>

namespace firn::net {

// An owner is the node's own user, a member of that user's group, or root.
enum class Trust : std::uint8_t {
  kNone,
  kOwnMachine,  // An owner, at an address that is not loopback.
  kProven,      // An owner on loopback, or the holder of a verified certificate.
  kGranted,     // The operator admits everybody who can connect: by --insecure, or a socket's mode.
};

}  // namespace firn::net
