//! The description of the API is that of the routes. `HOLDFAST_BLESS=1` rewrites it.

use checks::check_reference;

#[test]
fn the_reference_describes_the_whole_api() {
    let api = dc_hub::api::routes::openapi_document();
    check_reference("openapi.json", &(serde_json::to_string_pretty(&api).unwrap() + "\n"));
    let operations =
        api["paths"].as_object().unwrap().values().flat_map(|item| item.as_object().unwrap().values());
    let mut names = std::collections::BTreeSet::new();
    for operation in operations {
        let name = operation["operationId"].as_str().unwrap();
        assert!(names.insert(name), "two operations are called {name}");
        assert!(
            operation["summary"].is_string() && operation["tags"].is_array(),
            "{name} has no description"
        );
    }
}
