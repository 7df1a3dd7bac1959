// SPDX-License-Identifier: Apache-2.0
#pragma once

namespace firn {

// If a call of etcd's Status has metadata of this name, a node ends the call with a trailer of this
// name: "true" if firn.v1 has keys, or "false". The answer takes a read, which other callers are
// spared.
inline constexpr const char* kOwnKeysTrailer = "firn-has-own-keys";

}  // namespace firn
