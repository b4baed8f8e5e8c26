#include "CResources.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

// One line for each file of the folder. common.json comes first.
static const unsigned char openapi_fragments[] = {
#embed "../../Sources/Admin/Resources/OpenAPI/common.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/health.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/node.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/metrics.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/messages.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/sessions.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/queues.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/bulk.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/subscriptions.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/troubleshooting.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/sinks.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/tenants.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/users.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/rules.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/bans.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/streams.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/backends.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/consumers.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/backup.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/keys.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/versions.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/cluster.json" suffix(, 0, )
#embed "../../Sources/Admin/Resources/OpenAPI/rebalance.json" suffix(, 0, )
};

apus_resource apus_openapi_fragments(void) {
    return (apus_resource){openapi_fragments, sizeof openapi_fragments};
}
