#include "CResources.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char openapi_document[] = {
#embed "../../Sources/Admin/Resources/OpenAPI/openapi.json"
};

apus_resource apus_openapi_document(void) {
    return (apus_resource){openapi_document, sizeof openapi_document};
}
