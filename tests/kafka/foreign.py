"""CloudEvents of other producers."""
import json
import uuid

from cluster import KEEP, TYPE, Service, Topic, consume

ONCE = consume("--from", "start", "--once")
ANY = {"type": "object", "properties": {"pedido": KEEP, "data": {"x-redacao": {"manter": "tudo"}}, "data_base64": KEEP, "datacontenttype": KEEP}}
TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


def binary(topic, value, media=None, partition=0, **attributes):
    """A value of None is a record without one."""
    attributes = {"specversion": "1.0", "id": str(uuid.uuid4()), "source": "/shop", "type": TYPE, **attributes}
    headers = [word for name, given in attributes.items() for word in ("-H", f"ce_{name}={given}")]
    topic.kcat("-P", "-p", str(partition), "-Z", "-K", "\t", *headers, *(["-H", f"content-type={media}"] if media else []), stdin=f"k\t{value or ''}\n")


def structured(topic, events, media="application/cloudevents+json; charset=UTF-8"):
    lines = (json.dumps({"specversion": "1.0", "id": str(uuid.uuid4()), "source": "/shop", "type": TYPE, **event}) + "\n" for event in events)
    topic.kcat("-P", "-p", "0", *(["-H", f"content-type={media}"] if media else []), stdin="".join(lines))


def test_attributes_that_do_not_fit_are_mapped_or_left_out():
    topic, long = Topic(1), "https://example.com/" + "é" * 300
    with Service(topic.settings(consume={}), schema=ANY) as s:
        binary(topic, "{}", id="cmd-1", correlationid="req-12345", source=long + "a", subject=long + "a", tenantid=long)
        binary(topic, "{}", id="2", correlationid="req-12345", causationid="cmd-1", source=long + "a", subject=long + "b")
        binary(topic, "{}", id="2", source=long + "b", time="0000-01-01T00:00:00Z", traceparent=TRACE, tracestate="a=" + "b" * 600, sequence="x-1")
        binary(topic, "{}", source="/%FF%00", time="2016-12-31T15:59:60-08:00", dataschema="https://example.com/v2", companyid="")
        structured(topic, [{"subject": None, "time": "2018-04-05t17:31:00.123456789z", "tenantid": 7, "flag": True, "traceparent": TRACE, "tracestate": "a=b"}])
        s.ok(*ONCE)
        assert not s.rows("kafka", "set-aside")
        first, second, third, fourth, fifth = s.handled()
        assert first["correlacao_id"] == second["correlacao_id"] and second["causation_id"] == first["event_id"]
        assert first["origem"] == second["origem"] != third["origem"] and len(first["origem"]) == 100 and first["origem"].startswith(long[:60])
        assert first["aggregate_key"] != second["aggregate_key"] and len(first["tenant_id"]) == 255
        assert second["event_id"] != third["event_id"] and third["traceparent"] == TRACE and not third.get("tracestate")
        assert (fourth["origem"], fourth["versao_schema"]) == ("/%FF%00", "1.0.0")
        assert (fifth["timestamp"], fifth["tenant_id"], fifth["tracestate"]) == ("2018-04-05T17:31:00.12Z", "7", "a=b"), fifth


def test_data_of_any_content_type_and_no_data_become_a_payload():
    topic = Topic(1)
    with Service(topic.settings(consume={}), schema=ANY) as s:
        binary(topic, None)
        binary(topic, "[1, 2]", "application/vnd.shop+JSON; charset=utf-8")
        binary(topic, "<a/>", "application/xml")
        binary(topic, "12", "text/plain")
        binary(topic, "{not JSON")
        binary(topic, '\ufeff {"pedido": "marked"}', "application/json")
        binary(topic, "envelope", "application/cloudevents+avro")
        structured(topic, [{}, {"data": None}, {"data": "a string"}, {"data": "<a/>", "datacontenttype": "text/xml"},
                           {"data_base64": "//79AA==", "datacontenttype": "application/avro"},
                           {"data_base64": "eyJwZWRpZG8iOiJBIn0=", "datacontenttype": "application/json"}])
        structured(topic, [{"data": {"pedido": "capitals"}}], "Application/CloudEvents+JSON")
        structured(topic, [{"data": {"pedido": "no header"}}], None)
        binary(topic, "{segredo", "application/json")
        structured(topic, [{"data_base64": "segredo!"}])
        s.ok(*ONCE)
        payloads = [event["payload"] for event in s.handled()]
        assert payloads == [
            {}, {"data": [1, 2]}, {"data": "<a/>", "datacontenttype": "application/xml"}, {"data": "12", "datacontenttype": "text/plain"},
            {"data": "{not JSON"}, {"pedido": "marked"}, {"data": "envelope", "datacontenttype": "application/cloudevents+avro"},
            {}, {}, {"data": "a string"}, {"data": "<a/>", "datacontenttype": "text/xml"},
            {"data_base64": "//79AA==", "datacontenttype": "application/avro"}, {"pedido": "A"}, {"pedido": "capitals"}, {"pedido": "no header"}], payloads
        aside = s.rows("kafka", "set-aside")
        assert sorted(row["code"] for row in aside) == ["JSON_SYNTAX", "KAFKA_RECORD_INVALID"] and "segredo" not in json.dumps(aside)


def test_two_sources_with_one_id_are_two_events_also_as_dead_letters_and_a_repeat_is_still_dropped():
    for postgres in (False, True):
        topic, shared, failing = Topic(1), str(uuid.uuid4()), str(uuid.uuid4())
        with Service(topic.settings(consume={}), postgres, ANY) as s:
            events = [{"id": given, "source": source, "data": {"pedido": name + source}}
                      for given, name in ((shared, "uuid"), ("1", "text"), (failing, "FAIL")) for source in ("/a", "/b")]
            for _ in range(2):
                structured(topic, events * 2)
                s.ok(*ONCE)
                assert s.orders() == [event["data"]["pedido"] for event in events]
            assert [event["event_id"] for event in s.handled()[:2]] == [shared, shared]
            s.write("fixed", "")
            s.ok("dlq", "reprocess", "--colony", "stock", "--exec", *ONCE[ONCE.index("--exec") + 1:])
            assert sorted(s.orders()[6:]) == ["FAIL/a", "FAIL/b"]


def test_records_without_a_subject_keep_the_order_of_their_key_and_other_keys_pass():
    topic = Topic(1)
    with Service(topic.settings(consume={}), schema=ANY) as s:
        orders = ["first", *"1234567"]
        for order in orders:
            binary(topic, json.dumps({"pedido": order}), correlationid=order)
        structured(topic, [{"data": {"pedido": "keyless"}}])
        s.ok("consume", "--colony", "stock", "--type", TYPE, "--from", "start", "--once", "--concurrency", "4", "--each", "--shell",
             'read -r e; case $e in *first*) until grep -qs keyless handled; do sleep 0.05; done;; esac; echo "$e" >>handled')
        assert s.orders() == ["keyless", *orders], s.orders()
