import { describeLossyNetwork } from "../../peer/net/lossy-network.js";

describeLossyNetwork(10);
