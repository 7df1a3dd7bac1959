// SPDX-License-Identifier: Apache-2.0
//
// Checks the certificate policies of a chain (RFC 5280, 6.1), as etcd does. Thread-safe.
#pragma once

struct stack_st_X509;  // OpenSSL's STACK_OF(X509).

namespace firn::net {

// Returns X509_V_OK, or the verdict. The chain runs from the leaf to the trusted certificate, whose
// policies do not count.
int CheckCertificatePolicies(stack_st_X509& chain);

}  // namespace firn::net
