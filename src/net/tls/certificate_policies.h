// SPDX-License-Identifier: Apache-2.0
//
// Checks the certificate policies of a chain (RFC 5280, 6.1), as etcd does. OpenSSL only decodes
// them: its own check accepts chains that etcd refuses, refuses some that etcd accepts, and leaks
// memory in version 3.0. Thread-safe.
#pragma once

struct stack_st_X509;  // OpenSSL's STACK_OF(X509).

namespace firn::net {

// Returns X509_V_OK, or the verdict. The chain runs from the leaf to the trusted certificate, whose
// policies only have to be well-formed.
int CheckCertificatePolicies(const stack_st_X509& chain);

}  // namespace firn::net
