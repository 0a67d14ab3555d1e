# deploy: histories that once lost, doubled or reordered messages, each with its host.
import dataclasses

from deploy.histories import MODULE, PAID, PLACED, Handler, History

LEDGER = (Handler("ledger", PLACED, MODULE), Handler("ledger", PAID, MODULE))
STOCK = Handler("stock", PLACED, "stock")
DEPOT = Handler("stock", PLACED, "depot", formerly="stock")
MAIL = Handler("mail", PLACED, MODULE)
TAX = Handler("tax", PLACED, MODULE)
STOCK_LIKE_MAIL = dataclasses.replace(STOCK, like="mail")
RENAMED_LEDGER = tuple(dataclasses.replace(each, refactored=True) for each in LEDGER)

FIXED: dict[str, tuple[str, History]] = {
    "a_second_handler_of_a_message_gets_all_that_its_build_is_owed": ("dotnet", History(
        (LEDGER, (*LEDGER, Handler("stock", PLACED, MODULE), Handler("stock", PAID, MODULE))),
        "start a1; start b2; send 100; stop a1")),
    "a_handler_that_moves_in_one_deployment_gets_its_backlog_first": ("dotnet", History(
        ((*LEDGER, Handler("stock", PLACED, MODULE)), (*LEDGER, Handler("stock", PLACED, "stock", formerly=MODULE))),
        "start a1; jam; send 40; stop a1; forget 2; start b2; settle; send 10")),
    "a_build_that_returns_restores_the_route_that_an_operator_removed": ("dotnet", History(
        (LEDGER, (*LEDGER, STOCK)),
        "start a1; start b2; stop a1; start c1; stop b2; unroute order.placed stock; start d2; stop c1; send 20")),
    "a_retiring_release_that_fails_at_its_start_takes_no_message_from_the_old_replica": ("nestjs", History(
        ((*LEDGER, STOCK), (*LEDGER, Handler("stock", PLACED, "stock", retired=True))),
        "start a1; fail 2; send 20; age; send 20")),
    "a_handler_that_is_renamed_beside_an_old_replica_gets_each_message_once": ("nestjs", History(
        ((*LEDGER, STOCK), (*LEDGER, DEPOT)),
        "start a1; jam; forget 2; start b2; send 20; stop a1; settle; send 20")),
    "an_old_instance_that_restarts_leaves_a_new_route": ("serve", History(
        ((*LEDGER, STOCK), (*LEDGER, STOCK, Handler("stock", PAID, "stock"))),
        "start a1; start b2; stop a1; start c1; stop c1; send 20")),
    "a_type_that_is_added_with_a_rename_keeps_the_order": ("serve", History(
        ((*LEDGER, STOCK), (*LEDGER, DEPOT, Handler("stock", PAID, "depot", formerly="stock"))),
        "start a1; jam order.placed; start b2; send 20; stop a1; settle")),
    "a_type_that_is_added_after_a_reverted_rename_keeps_the_order": ("serve", History(
        ((*LEDGER, STOCK), (*LEDGER, DEPOT), (*LEDGER, STOCK, Handler("stock", PAID, "stock"))),
        "start a1; start b2; stop a1; settle; start c3; stop b2; jam order.placed; send 20")),
    "messages_that_wait_through_the_rollback_of_a_second_class_reach_the_first": ("dotnet", History(
        (LEDGER, (*LEDGER, Handler("stock", PLACED, MODULE))),
        "start a1; start b2; jam order.placed; send 20; stop b2; unjam; drain; start c2; stop a1")),
    "a_class_that_is_renamed_beside_a_new_one_repeats_nothing_after_a_rollback": ("dotnet", History(
        (LEDGER, (MAIL, *RENAMED_LEDGER)),
        "start a1; start b2; jam order.placed; send 20; stop b2; unjam; drain; start c2; stop a1")),
    "a_rollback_over_a_renamed_class_and_an_addition_repeats_nothing": ("dotnet", History(
        (LEDGER, RENAMED_LEDGER, (MAIL, *RENAMED_LEDGER)),
        "start a1; start b2; stop a1; start c3; stop b2; jam order.placed; send 20; start d1; stop c3; unjam; drain; start e3; stop d1")),
    "a_handler_and_the_retired_one_that_it_replaces_both_get_their_messages": ("dotnet", History(
        ((*LEDGER, MAIL), (*LEDGER, dataclasses.replace(MAIL, retired=True), TAX)),
        "start a1; jam order.placed; start b2; send 20; stop a1; settle")),
    "a_class_that_takes_the_name_of_the_handler_that_it_replaced_repeats_nothing": ("dotnet", History(
        ((*LEDGER, MAIL), (*LEDGER, dataclasses.replace(MAIL, retired=True), TAX), (*LEDGER, dataclasses.replace(TAX, like="mail"))),
        "start a1; start b2; stop a1; settle; drain; start c3; jam order.placed; send 20; stop b2; unjam; drain; start d2; stop c3")),
    "a_class_that_is_renamed_at_one_of_its_two_destinations_repeats_nothing": ("dotnet", History(
        ((*LEDGER, MAIL, STOCK_LIKE_MAIL), (*LEDGER, dataclasses.replace(MAIL, refactored=True), STOCK_LIKE_MAIL)),
        "start a1; start b2; jam order.placed; send 20; stop a1; unjam; drain; start c1; stop b2")),
}
