# standards: OpenTelemetry's variables, and the Protocol Buffers encoding as the official definitions read it.
import json

from rig import certificate, library, tls
from support import tap
from support.receiver import Receiver
from support.stores import Store, order

SAMPLED, UNSAMPLED = ("00-" + "ab" * 16 + "-" + "cd" * 8 + flags for flags in ("-01", "-00"))
CONSUME = ("consume", "--colony", "D-4", "--type", "pedido.criado", "--from", "start", "--once", "--each", "--shell")


def otel(**variables):
    return {"OTEL_" + name: value for name, value in variables.items()}


def publish(store, collector, orders=None, **variables):
    """Returns what it said about telemetry; `collector.requests` holds this run's alone."""
    collector.requests.clear()
    outcome = store.ndjson(orders or [order(1)], **{"OTEL_EXPORTER_OTLP_ENDPOINT": collector.url, "TRILHA_TELEMETRY_OTLP_FLUSH_MS": "60000", **variables})
    assert outcome.status == 0, outcome
    return "\n".join(line for line in outcome.err.splitlines() if "otlp" in line or "telemetry" in line.lower())


def paths(collector):
    return {request.path for request in collector.requests}


def spans(collector):
    return [span for request in collector.requests for resource in json.loads(request.body).get("resourceSpans", ())
            for span in resource["scopeSpans"][0]["spans"]]


def resource(collector):
    (first,), = json.loads(collector.requests[0].body).values()
    pairs = [(each["key"], each["value"]["stringValue"]) for each in first["resource"]["attributes"]]
    assert len(dict(pairs)) == len(pairs), pairs
    return dict(pairs)


def test_no_telemetry_setting_stops_a_publish():
    wrong = otel(EXPORTER_OTLP_ENDPOINT="s3cret:4317", EXPORTER_OTLP_TRACES_ENDPOINT="s3cret", EXPORTER_OTLP_HEADERS="s3cret",
                 EXPORTER_OTLP_PROTOCOL="grpc", EXPORTER_OTLP_TIMEOUT="10s", EXPORTER_OTLP_COMPRESSION="gzip", RESOURCE_ATTRIBUTES="a=%zz",
                 SERVICE_NAME="\udcff", TRACES_SAMPLER="xray", TRACES_EXPORTER="zipkin", BSP_MAX_QUEUE_SIZE="-1", SDK_DISABLED="yes",
                 EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE="delta")
    with Store() as store, Receiver() as collector:
        for name, value in wrong.items():
            said = publish(store, collector, **{name: value})
            assert said.count(name + " is ignored") == 1 and "s3cret" not in said, said
            assert bool(collector.requests) == (name != "OTEL_EXPORTER_OTLP_ENDPOINT"), name
        assert publish(store, collector, **{**wrong, "OTEL_SDK_DISABLED": "TRUE"}) == "" and not collector.requests
        assert "TRILHA_TELEMETRY_OTLP_QUEUE_MAX" in publish(store, collector, TRILHA_TELEMETRY_OTLP_QUEUE_MAX="many")
        for text in ("{otlp: {endpoint: 'host:4318'}}", "{otlp: {headers: nonsense}}", "{service_name: '${UNSET}'}"):
            store.write("t.yaml", f"telemetry: {text}\n")
            assert "telemetry" in publish(store, collector, TRILHA_CONFIG="t.yaml"), text
        assert store.run("events", "list", **wrong).status == store.run("config", "check", **wrong).status == 0
        assert store.events()["total"] == len(wrong) + 5


def test_resource_attributes_and_the_order_of_service_names():
    with Store() as store, Receiver() as collector:
        attributes = otel(RESOURCE_ATTRIBUTES='service.name=low, city=S%C3%A3o%2C "P",a"b=1,a"b=2,service.instance.id=pod-1,telemetry.sdk.name=x')
        assert publish(store, collector, **attributes) == ""
        wanted = {"service.name": "low", "city": 'São, "P"', 'a"b': "2", "service.instance.id": "pod-1", "telemetry.sdk.name": "trilha"}
        assert resource(collector).items() >= wanted.items() and collector.requests[0].headers["user-agent"].startswith("trilha/")
        publish(store, collector, **attributes, OTEL_SERVICE_NAME="middle")
        assert resource(collector)["service.name"] == "middle"
        publish(store, collector, **attributes, OTEL_SERVICE_NAME="middle", TRILHA_TELEMETRY_SERVICE_NAME="high")
        assert resource(collector)["service.name"] == "high"


def test_each_signal_has_its_own_endpoint_headers_and_switch():
    with Store() as store, Receiver() as collector:
        own = otel(EXPORTER_OTLP_TRACES_ENDPOINT=collector.url + "/spans?team=a", EXPORTER_OTLP_TRACES_HEADERS="key=own", EXPORTER_OTLP_HEADERS="key=all")
        publish(store, collector, **own)
        assert {(each.path, each.headers["key"]) for each in collector.requests} == {("/spans?team=a", "own"), ("/v1/metrics", "all")}
        for variables, wanted in (({**own, "OTEL_EXPORTER_OTLP_ENDPOINT": ""}, {"/spans?team=a"}),
                                  ({**own, "TRILHA_TELEMETRY_OTLP_ENDPOINT": collector.url + "/t"}, {"/t/v1/traces", "/t/v1/metrics"}),
                                  (otel(TRACES_EXPORTER="none"), {"/v1/metrics"}), (otel(METRICS_EXPORTER="None"), {"/v1/traces"}),
                                  (otel(TRACES_EXPORTER="none", METRICS_EXPORTER="none"), set())):
            assert publish(store, collector, **variables) == "" and paths(collector) == wanted, variables


def test_samplers_decide_as_the_specification_says():
    orders = (order(1), order(2, traceparent=SAMPLED), order(3, traceparent=UNSAMPLED))
    with Store() as store, Receiver() as collector:
        for sampler, count in (("always_on", 3), ("always_off", 0), ("parentbased_always_on", 2), ("PARENTBASED_always_off", 1)):
            assert publish(store, collector, orders, OTEL_TRACES_SAMPLER=sampler) == "" and len(spans(collector)) == count, sampler
        assert "SAMPLER_ARG" in publish(store, collector, orders, **otel(TRACES_SAMPLER="traceidratio", TRACES_SAMPLER_ARG="50"))


def test_a_ratio_keeps_a_publish_and_its_processing_together():
    sampler = otel(TRACES_SAMPLER="parentbased_traceidratio", TRACES_SAMPLER_ARG="0.5")
    with Store() as store, Receiver() as collector:
        publish(store, collector, [order(number) for number in range(40)], **sampler)
        kept = {span["traceId"] for span in spans(collector)}
        stored = [row["traceparent"].split("-") for row in store.events("--limit", "100")["linhas"]]
        assert kept == {trace for _, trace, _, _ in stored if trace[18] >= "8"} == {trace for _, trace, _, flags in stored if flags == "01"}
        assert 0 < len(kept) < len(stored) == 40
        collector.requests.clear()
        assert store.run(*CONSUME, "cat >/dev/null", OTEL_EXPORTER_OTLP_ENDPOINT=collector.url, TRILHA_TELEMETRY_OTLP_FLUSH_MS="60000", **sampler).status == 0
        assert {span["links"][0]["traceId"] for span in spans(collector)} == kept


def test_protobuf_is_read_by_the_official_definitions():
    traces, metrics = (library(f"opentelemetry.proto.collector.{name}.v1.{name}_service_pb2") for name in ("trace", "metrics"))
    with Store() as store, Receiver() as collector:
        variables = otel(EXPORTER_OTLP_PROTOCOL="http/protobuf", EXPORTER_OTLP_ENDPOINT=collector.url, SERVICE_NAME="loja")
        repeated = order(1, event_id="a1b2c3d4-e5f6-4890-abcd-ef1234567890", traceparent=SAMPLED, tracestate="a=b")
        collector.body = traces.ExportTraceServiceResponse(partial_success={"rejected_spans": 1}).SerializeToString()
        assert "otlp.spans_dropped" in publish(store, collector, [repeated] * 2, **variables)
        store.run(*CONSUME, "exit 1", TRILHA_TELEMETRY_OTLP_FLUSH_MS="60000", **variables)
        found, measured = [], {}
        for request in collector.requests:
            message = (traces.ExportTraceServiceRequest if request.path == "/v1/traces" else metrics.ExportMetricsServiceRequest).FromString(request.body)
            size = message.ByteSize()
            message.DiscardUnknownFields()
            assert message.ByteSize() == size and request.headers["content-type"] == "application/x-protobuf"
            if request.path == "/v1/traces":
                assert message.resource_spans[0].resource.attributes[0].value.string_value == "loja"
                found += message.resource_spans[0].scope_spans[0].spans
            else:
                measured |= {each.name: each for each in message.resource_metrics[0].scope_metrics[0].metrics
                             if each.histogram.data_points or any(point.as_int for point in each.sum.data_points)}
        first, second, process = found[:3]
        assert (first.name, first.kind, first.trace_id, first.parent_span_id, first.trace_state, first.flags) == (
            "event.publish", first.SPAN_KIND_PRODUCER, b"\xab" * 16, b"\xcd" * 8, "a=b", 1)
        assert 10**18 < first.start_time_unix_nano < first.end_time_unix_nano
        values = {each.key: each.value for each in (*first.attributes, *second.attributes)}
        assert values["trilha.duplicate"].bool_value and values["trilha.sequence_number"].int_value == 1
        assert process.status.code == process.status.STATUS_CODE_ERROR and process.links[0].span_id in (first.span_id, second.span_id)
        point = measured["trilha.publish.duration"].histogram.data_points[0]
        assert point.count == sum(point.bucket_counts) == 1 and 0 < point.sum < 600 and len(point.explicit_bounds) == len(point.bucket_counts) - 1
        assert list(point.explicit_bounds) == sorted(set(point.explicit_bounds))
        assert measured["trilha.publish.duplicates"].sum.is_monotonic and measured["trilha.publish.duplicates"].sum.data_points[0].as_int == 1


def test_a_collector_that_demands_a_client_certificate_gets_it():
    with Store() as store:
        server, client = certificate(store, "server"), certificate(store, "client")
        with Receiver(tls(server, clients=client[0])) as collector:
            assert publish(store, collector, **otel(EXPORTER_OTLP_CERTIFICATE=server[0], EXPORTER_OTLP_CLIENT_CERTIFICATE=client[0],
                                                    EXPORTER_OTLP_CLIENT_KEY=client[1])) == ""
            assert paths(collector) == {"/v1/traces", "/v1/metrics"}


if __name__ == "__main__":
    tap.run(globals())
