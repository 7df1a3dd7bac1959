// SPDX-License-Identifier: Apache-2.0
//
// Authorizes spans. Permissions follow a keyspace's name, so the caller must also verify that the
// name has the span's number.
#pragma once

#include <forward_list>
#include <string>
#include <string_view>
#include <vector>

#include "replica/types/span.h"
#include "server/access/access.h"

namespace firn::server {

// The empty name stands for the default keyspace. Without a span, it asks for all keys.
Access::Denial MayAccess(const Access& access, etcd::Permission::Kind kind,
                         std::string_view keyspace, const Span& span = {.is_range = true});
// Returns the parts of the span that the caller may write. `owned` keeps their bounds.
std::vector<Span> WritablePartsOf(const Access& access, std::string_view keyspace, const Span& span,
                                  std::forward_list<std::string>& owned);
// Includes the default keyspace, and those that are created later.
Access::Denial MayReadAllKeyspaces(const Access& access);

}  // namespace firn::server
