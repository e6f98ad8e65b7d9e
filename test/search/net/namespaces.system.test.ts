import { describeLossyNetwork } from "../../peer/net/lossy-network.ts";

describeLossyNetwork(10);
